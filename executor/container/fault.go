package container

import (
	"slices"
	"strings"

	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/lib/outlog"
	"github.com/deveronica/cvlab/fsm/message"
)

const (
	// codeFailed is the exit code of Podman, Docker and Launch for their own errors.
	codeFailed = 125
	// codeFatal is Apptainer's.
	codeFatal = 255
	// machinePrefix starts the last line of Launch if the machine is at fault.
	machinePrefix = "cvlab: this machine cannot start the container: "
	// maxDetail keeps an encoded message within the limit of an exit record.
	maxDetail = 200
)

// Fault returns why the machine could not run the container, given the job's exit code and the end
// of its output. It returns the zero Message if the program or the image is responsible.
func (p *Plan) Fault(code int, tail string, as *account.Account) message.Message {
	if code != codeFailed && code != 126 && code != 127 && code != codeFatal {
		return message.Message{}
	}
	kind := p.Runtime.Kind
	line := lastLine(tail)
	if detail, ok := strings.CutPrefix(line, machinePrefix); ok {
		return kind.fault(detail, as)
	}
	// The image has passed its trial, so the runtime can still fail on a mount, or lose its daemon.
	var failed bool
	switch kind {
	case Docker:
		failed = containsAny(line, "docker: error response from daemon", "error waiting for container", "cannot connect to the docker daemon")
	case Podman:
		failed = strings.HasPrefix(line, "Error: ") && containsAny(line, "statfs", "oci runtime", "conmon", "container storage", "cdi devices")
	default:
		failed = code == codeFatal && strings.HasPrefix(line, "FATAL:") && containsAny(line, "container creation failed")
	}
	if !failed || aboutCommand(line) {
		return message.Message{}
	}
	return kind.fault(line, as)
}

// aboutCommand reports whether a runtime's error is about the program that it was asked to run.
func aboutCommand(text string) bool {
	return containsAny(text, "executable file", "open executable", "exec: ", "exec container process", "exec format error")
}

// fault turns a runtime's error output into a message that names the remedy.
func (k Kind) fault(output string, as *account.Account) message.Message {
	line := lastLine(output)
	detail := message.Clip(line, maxDetail)
	has := func(phrases ...string) bool { return containsAny(line, phrases...) }
	namespaces := has("newuidmap", "newgidmap", "setuid", "suid bit", "user namespace", "cannot clone")
	switch {
	case has("unknown userid", "determine user account", "could not retrieve user"):
		return message.New("container.no_account", "runtime", string(k))
	case namespaces && as != nil && !as.MayGain && !has("not found"):
		return message.New("container.needs_setuid", "runtime", string(k))
	case has("insufficient uids", "subuid") || namespaces:
		return message.New("container.no_namespaces", "runtime", string(k), "error", detail)
	case k == Docker && has("permission denied") && has("docker daemon socket", "docker api"):
		return message.New("container.docker_group")
	case k == Docker && has("cannot connect to the docker daemon", "failed to connect to the docker api", "error waiting for container"):
		return message.New("container.docker_down")
	case has("cdi device", "stat nvidia.com/gpu"):
		return message.New("container.no_cdi")
	case has("could not select device driver", "nvidia-container-", "failed to discover gpu vendor"):
		return message.New("container.no_nvidia_runtime", "error", detail)
	case has("/dev/fuse"):
		return message.New("container.no_fuse", "runtime", string(k))
	case has("dial tcp", "pinging container registry", "toomanyrequests", "tls handshake", "x509:"):
		return message.New("container.no_registry", "error", detail)
	}
	return message.New("container.failed", "runtime", string(k), "error", detail)
}

// aboutImage reports whether a failure to fetch or open an image would recur on every machine.
func aboutImage(image, output string) bool {
	line := lastLine(output)
	host := registryOf(strings.TrimPrefix(image, "docker://"))
	switch {
	case host == "localhost": // Podman's name for an image that was built here
		return true
	case containsAny(line, "no such host"):
		return host != "" && host != dockerHub
	}
	return containsAny(line,
		"manifest unknown", "name unknown", "manifest for", "reading manifest", "failed to resolve reference", "no matching manifest", "no image found in",
		"access denied", "access to the resource is denied", "denied: ", "unauthorized", "authentication required", "403 forbidden", "404 not found",
		"invalid reference", "must be lowercase", "could not parse reference", "unable to parse image name", "unsupported transport",
		"could not open image", "image format not recognized", "exec format error", "image's architecture",
	) && !containsAny(line, "dial tcp", "toomanyrequests", "no space left")
}

const dockerHub = "docker.io"

// registryOf returns the registry that an image name starts with, or "" for a short name.
func registryOf(image string) string {
	host, _, ok := strings.Cut(image, "/")
	if ok && (host == "localhost" || strings.ContainsAny(host, ".:")) {
		return host
	}
	return ""
}

// lastLine returns the last line of a runtime's output that is not a usage hint or a notice.
func lastLine(output string) string {
	for _, line := range slices.Backward(strings.Split(string(outlog.WithoutEscapes([]byte(output))), "\n")) {
		line = strings.TrimSpace(line)
		if line != "" && !containsAny(line, "docker run --help", "context canceled") && !strings.HasPrefix(line, "INFO:") {
			return line
		}
	}
	return ""
}

// containsAny reports whether text contains one of the lowercase phrases, ignoring case.
func containsAny(text string, phrases ...string) bool {
	text = strings.ToLower(text)
	return slices.ContainsFunc(phrases, func(phrase string) bool { return strings.Contains(text, phrase) })
}
