//go:build full

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/evanw/esbuild/pkg/api"
)

// builds says how esbuild makes the pages from the sources below root.
func builds(root string) ([]api.BuildOptions, error) {
	root, err := filepath.Abs(root)
	if err != nil {
		return nil, fmt.Errorf("find the sources: %w", err)
	}
	lib := func(name string) string { return filepath.Join(root, "third_party", name) }
	alias := map[string]string{
		"preact": lib("preact.js"), "preact/hooks": lib("preact.js"), "preact/jsx-runtime": lib("preact.js"), "@preact/signals": lib("preact.js"),
		"prismjs": lib("prism.js"), "uplot": lib("uplot.js"), "uplot.css": lib("uplot.css"),
		"@xterm/xterm": lib("xterm.js"), "@xterm/addon-fit": lib("xterm.js"),
	}
	for _, p := range []string{"autocomplete", "commands", "lang-yaml", "language", "lint", "search", "state", "view"} {
		alias["@codemirror/"+p] = lib("codemirror.js")
	}
	alias["@lezer/highlight"] = lib("codemirror.js")
	options := api.BuildOptions{
		AbsWorkingDir:     root,
		Outdir:            filepath.Join(root, "dist"),
		Bundle:            true,
		Format:            api.FormatESModule,
		Target:            api.ES2022,
		Alias:             alias,
		JSX:               api.JSXAutomatic,
		JSXImportSource:   "preact",
		Charset:           api.CharsetUTF8,
		MinifyWhitespace:  true,
		MinifySyntax:      true,
		MinifyIdentifiers: true,
		LegalComments:     api.LegalCommentsNone, // third_party/LICENSES is served with the pages
		Metafile:          true,
		TsconfigRaw:       `{"compilerOptions": {"jsx": "react-jsx", "jsxImportSource": "preact"}}`,
	}
	// The worker is a program of its own: shared chunks would cost it requests.
	worker := options
	worker.EntryPointsAdvanced = []api.EntryPoint{{InputPath: "src/live/worker.ts", OutputPath: "worker"}}
	pages := options
	pages.EntryPointsAdvanced = []api.EntryPoint{{InputPath: "src/main.tsx", OutputPath: "app"}, {InputPath: "src/app.css", OutputPath: "app"}}
	// These styles are linked on first use.
	pages.EntryPointsAdvanced = append(pages.EntryPointsAdvanced,
		api.EntryPoint{InputPath: "src/pages.css", OutputPath: "pages"},
		api.EntryPoint{InputPath: "third_party/xterm.css", OutputPath: "xterm"})
	pages.Splitting = true
	return []api.BuildOptions{worker, pages}, nil
}

// bundle makes the files of dist, by name, from the sources below root. Equal sources give equal bytes.
func bundle(root string) (map[string][]byte, error) {
	all, err := builds(root)
	if err != nil {
		return nil, err
	}
	files := map[string][]byte{}
	for _, o := range all {
		result := api.Build(o)
		if err := problems(result.Errors); err != nil {
			return nil, err
		}
		if err := nameChunks(files, result); err != nil {
			return nil, err
		}
	}
	for from, to := range map[string]string{"src/index.html": "index.html", "src/icon.svg": "icon.svg", "third_party/LICENSES": "licenses.txt"} {
		data, err := os.ReadFile(filepath.Join(root, from))
		if err != nil {
			return nil, fmt.Errorf("copy into the web UI: %w", err)
		}
		files[to] = data
	}
	return files, nil
}

// nameChunks adds a build's files under names without hashes: content is told by ETags, and a diff names the file that changed. A
// chunk that several pages share is called after its greatest source, the one that all share base.js, which index.html names.
func nameChunks(files map[string][]byte, result api.BuildResult) error {
	var meta struct {
		Outputs map[string]struct {
			EntryPoint string
			Inputs     map[string]struct{ BytesInOutput int }
		}
	}
	if err := json.Unmarshal([]byte(result.Metafile), &meta); err != nil {
		return fmt.Errorf("read the esbuild output: %w", err)
	}
	var renames []string
	taken := map[string]bool{}
	for _, name := range slices.Sorted(maps.Keys(meta.Outputs)) {
		base := path.Base(name)
		if o := meta.Outputs[name]; o.EntryPoint == "" || base != "app.js" && base != "app.css" && base != "worker.js" {
			greatest, size := "", -1
			for _, input := range slices.Sorted(maps.Keys(o.Inputs)) {
				if n := o.Inputs[input].BytesInOutput; n > size {
					greatest, size = input, n
				}
			}
			if _, all := o.Inputs["src/lib/router.ts"]; all {
				greatest = "src/base.ts"
			}
			if o.EntryPoint != "" {
				greatest = o.EntryPoint
			}
			stem := strings.TrimSuffix(path.Base(greatest), path.Ext(greatest))
			for n := 2; taken[stem]; n++ {
				stem = fmt.Sprintf("%s-%d", strings.TrimRight(stem, "-0123456789"), n)
			}
			taken[stem] = true
			renames = append(renames, base, stem+path.Ext(base))
		}
	}
	replace := strings.NewReplacer(renames...)
	for _, f := range result.OutputFiles {
		name := replace.Replace(filepath.Base(f.Path))
		if _, twice := files[name]; twice {
			return fmt.Errorf("two sources would become %s: rename one", name)
		}
		files[name] = []byte(replace.Replace(string(f.Contents)))
	}
	return nil
}

// bundleThirdParty writes one readable module for each file of dir/entry, out of dir/node_modules.
func bundleThirdParty(dir string) error {
	entries, err := filepath.Glob(filepath.Join(dir, "entry", "*.js"))
	if err != nil {
		return fmt.Errorf("list the entries: %w", err)
	}
	result := api.Build(api.BuildOptions{
		EntryPoints:   entries,
		Outdir:        dir,
		Bundle:        true,
		Write:         true,
		Format:        api.FormatESModule,
		Target:        api.ES2022,
		LegalComments: api.LegalCommentsInline,
		Define:        map[string]string{"process.env.NODE_ENV": `"production"`},
	})
	return problems(result.Errors)
}

func problems(messages []api.Message) error {
	var all []error
	for _, text := range api.FormatMessages(messages, api.FormatMessagesOptions{Kind: api.ErrorMessage}) {
		all = append(all, errors.New(strings.TrimSpace(text)))
	}
	return errors.Join(all...)
}
