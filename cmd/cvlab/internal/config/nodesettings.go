package config

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"

	"github.com/deveronica/cvlab/fsm/message"
)

// NodeFlags holds the settings of a node. A new setting needs a field, a row in settings, and a
// description, setting.KEY, in the message catalog.
type NodeFlags struct {
	Name, HTTP, Mesh, Gossip, Advertise, ClusterName, Accounts string
	KitDir, KitCommand                                         string
	Labels, Environments, ExcludeGPUs, AllowedHosts            []string
	CPUSlots, SimGPUs                                          int
	SimFile                                                    string
	ServerOnly, ClientOnly, PlainHTTP, Verbose                 bool
	WithParent, AnyFilesystem                                  bool
	ArchiveSize, MirrorRate                                    string
	CacheSize, TransferRate, RunMemory                         string
	StallAfter                                                 string
	TLSCert, TLSKey                                            string
	MirrorCopies                                               int

	// flags is the flag set in which the settings were defined.
	flags *pflag.FlagSet

	Token, TokenFile string // join only
	AsNew, Yes       bool   // join only
	NewCluster       bool   // up only
}

// Setting is an option that a machine's administrator or a user can set.
type Setting struct {
	// to points to the value.
	to any
	// Key is the key in cvlab.yaml and flag is the flag name. The environment variable overrides
	// the file, and the flag overrides both.
	Key, Flag, Variable string
	// path is set if the value names a file or directory.
	path bool
	// join is set if "cvlab join" also accepts the setting.
	join bool
}

// settings returns the table of node settings, which are available as flags of up, join and
// install, and in cvlab.yaml.
func (f *NodeFlags) settings() []Setting {
	return []Setting{
		{to: &f.Name, Key: "device_id", Flag: "name", Variable: "CVLAB_DEVICE_ID", join: true},
		{to: &f.ClusterName, Key: "cluster_name", Flag: "cluster-name"},
		{to: &f.Accounts, Key: "accounts", Flag: "accounts", Variable: "CVLAB_ACCOUNTS"},
		{to: &f.HTTP, Key: "http", Flag: "http", join: true},
		{to: &f.Mesh, Key: "mesh", Flag: "mesh", join: true},
		{to: &f.Gossip, Key: "gossip", Flag: "gossip", join: true},
		{to: &f.Advertise, Key: "advertise", Flag: "advertise", join: true},
		{to: &f.PlainHTTP, Key: "plain_http", Flag: "plain-http", join: true},
		{to: &f.TLSCert, Key: "tls_cert", Flag: "tls-cert", path: true, join: true},
		{to: &f.TLSKey, Key: "tls_key", Flag: "tls-key", path: true, join: true},
		{to: &f.AllowedHosts, Key: "allowed_hosts", Flag: "allow-host", join: true},
		{to: &f.Labels, Key: "labels", Flag: "label", join: true},
		{to: &f.CPUSlots, Key: "cpu_slots", Flag: "cpu-slots", join: true},
		{to: &f.RunMemory, Key: "run_memory", Flag: "run-memory", join: true},
		{to: &f.ExcludeGPUs, Key: "exclude_gpus", Flag: "exclude-gpu", join: true},
		{to: &f.Environments, Key: "environments", Flag: "environment", path: true, join: true},
		{to: &f.KitDir, Key: "kit.dir", Flag: "kit-dir", path: true, join: true},
		{to: &f.KitCommand, Key: "kit.command", Flag: "kit-command", join: true},
		{to: &f.ArchiveSize, Key: "archive_size", Flag: "archive-size", join: true},
		{to: &f.MirrorCopies, Key: "mirror_copies", Flag: "mirror-copies", join: true},
		{to: &f.MirrorRate, Key: "mirror_rate", Flag: "mirror-rate", join: true},
		{to: &f.CacheSize, Key: "cache_size", Flag: "cache-size", join: true},
		{to: &f.TransferRate, Key: "transfer_rate", Flag: "transfer-rate", join: true},
		{to: &f.StallAfter, Key: "stall_after", Flag: "stall-after", join: true},
		{to: &f.ServerOnly, Key: "server_only", Flag: "server-only", join: true},
		{to: &f.ClientOnly, Key: "client_only", Flag: "client-only", join: true},
		{to: &f.AnyFilesystem, Key: "any_filesystem", Flag: "any-filesystem", join: true},
		{to: &f.SimGPUs, Key: "sim_gpus", Flag: "sim-gpus", join: true},
		{to: &f.SimFile, Key: "sim_file", Flag: "sim-file", path: true, join: true},
		{to: &f.Verbose, Key: "verbose", Flag: "verbose", join: true},
	}
}

// Meaning returns the description of a setting.
func (s Setting) Meaning() message.Message {
	return message.New("setting." + strings.ReplaceAll(s.Key, ".", "_"))
}

// Help returns the help text of the setting's flag.
func (s Setting) Help() string {
	text := s.Meaning().String()
	if s.Variable != "" {
		text += " (" + s.Variable + ")"
	}
	return text
}

// Define registers the flags of join, or those of up and install.
func (f *NodeFlags) Define(flags *pflag.FlagSet, join bool) {
	f.flags = flags
	for _, s := range f.settings() {
		if join && !s.join {
			continue
		}
		short := ""
		if s.Flag == "verbose" {
			short = "v"
		}
		switch to := s.to.(type) {
		case *string:
			flags.StringVar(to, s.Flag, "", s.Help())
		case *int:
			flags.IntVar(to, s.Flag, 0, s.Help())
		case *bool:
			flags.BoolVarP(to, s.Flag, short, false, s.Help())
		case *[]string:
			flags.StringArrayVar(to, s.Flag, nil, s.Help()+" (repeatable)")
		}
	}
	flags.BoolVar(&f.ServerOnly, "no-exec", false, "alias for --server-only")
	flags.BoolVar(&f.ClientOnly, "no-ui", false, "alias for --client-only")
	flags.BoolVar(&f.WithParent, WithParentFlag, false, "exit when the parent process exits")
	_ = flags.MarkHidden(WithParentFlag)
}

// WithParentFlag is the hidden flag that stops a node when its parent process exits.
const WithParentFlag = "end-with-parent"

// Complete fills in the settings that no flag has set from the environment and the file.
func (f *NodeFlags) Complete(file *NodeFlags) {
	in := file.settings()
	for i, s := range f.settings() {
		to := reflect.ValueOf(s.to).Elem()
		if !to.IsZero() || (f.flags != nil && f.flags.Changed(s.Flag)) {
			continue
		}
		to.Set(reflect.ValueOf(in[i].to).Elem())
		if text := os.Getenv(s.Variable); text != "" && s.Variable != "" {
			to.SetString(text)
		}
	}
}

// UnmarshalYAML parses a cvlab.yaml using the settings table. Values from an earlier file are kept
// unless this one overrides them.
func (s *Settings) UnmarshalYAML(file *yaml.Node) error {
	if file.Kind != yaml.MappingNode {
		return fmt.Errorf("line %d: expected key: value", file.Line)
	}
	return s.read(file, "")
}

func (s *Settings) read(file *yaml.Node, above string) error {
	table := s.Table()
	for i := 0; i+1 < len(file.Content); i += 2 {
		key := above + file.Content[i].Value
		value := file.Content[i+1]
		at := slices.IndexFunc(table, func(x Setting) bool { return x.Key == key })
		switch {
		case at < 0 && value.Kind == yaml.MappingNode && slices.ContainsFunc(table, func(x Setting) bool { return strings.HasPrefix(x.Key, key+".") }):
			if err := s.read(value, key+"."); err != nil {
				return err
			}
			continue
		case at < 0:
			return fmt.Errorf("line %d: unknown setting %s", file.Content[i].Line, key)
		}
		list, isList := table[at].to.(*[]string)
		if isList && value.Kind == yaml.ScalarNode && value.ShortTag() != "!!null" {
			*list = []string{value.Value} // a single value needs no brackets
			continue
		}
		if !isList || value.Kind != yaml.MappingNode {
			if err := value.Decode(table[at].to); err != nil {
				return fmt.Errorf("%s: %w", key, err)
			}
			continue
		}
		for j := 0; j+1 < len(value.Content); j += 2 {
			*list = append(*list, value.Content[j].Value+"="+value.Content[j+1].Value)
		}
	}
	return nil
}

// AbsolutePaths makes the paths in flags absolute, because a service starts in another directory.
func AbsolutePaths(flags *pflag.FlagSet, cwd string) error {
	whole := func(path string) string {
		if path == "" || filepath.IsAbs(path) {
			return path
		}
		return filepath.Join(cwd, path)
	}
	for _, s := range (&NodeFlags{}).settings() {
		f := flags.Lookup(s.Flag)
		if !s.path || f == nil || !f.Changed {
			continue
		}
		list, isList := f.Value.(pflag.SliceValue)
		if !isList {
			if err := f.Value.Set(whole(f.Value.String())); err != nil {
				return fmt.Errorf("--%s: %w", s.Flag, err)
			}
			continue
		}
		values := list.GetSlice()
		for i, v := range values {
			if name, dir, named := strings.Cut(v, "="); named {
				values[i] = name + "=" + whole(dir)
			} else {
				values[i] = whole(v)
			}
		}
		if err := list.Replace(values); err != nil {
			return fmt.Errorf("--%s: %w", s.Flag, err)
		}
	}
	return nil
}
