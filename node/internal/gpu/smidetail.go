package gpu

import (
	"encoding/xml"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"
)

// smiDetail is the information that nvidia-smi -q -x reports for a GPU in addition to its
// measurements.
type smiDetail struct {
	condition
	instances []smiInstance
	processes []smiProcess
}

type smiInstance struct {
	Number      int       `xml:"index"`
	GPU         string    `xml:"gpu_instance_id"`
	Compute     string    `xml:"compute_instance_id"`
	Memory      smiMemory `xml:"fb_memory_usage"`
	SharedUsage smiMemory `xml:"shared_fb_memory_usage"`
}

type smiMemory struct {
	Total string `xml:"total"`
	Used  string `xml:"used"`
}

type smiProcess struct {
	GPU     string `xml:"gpu_instance_id"`
	Compute string `xml:"compute_instance_id"`
	PID     string `xml:"pid"`
	Type    string `xml:"type"`
	Memory  string `xml:"used_memory"`
}

// smiXML is the part of the XML output that all drivers since 2020 write. Fields that a driver
// omits are empty.
type smiXML struct {
	GPUs []struct {
		Bus        string        `xml:"id,attr"`
		UUID       string        `xml:"uuid"`
		Addressing string        `xml:"addressing_mode"`
		Mode       string        `xml:"compute_mode"`
		MIG        string        `xml:"mig_mode>current_mig"`
		Instances  []smiInstance `xml:"mig_devices>mig_device"`
		Processes  []smiProcess  `xml:"processes>process_info"`
		Recovery   string        `xml:"gpu_recovery_action"`
		Errors     smiNode       `xml:"ecc_errors>volatile"`
		Retiring   string        `xml:"retired_pages>pending_retirement"`
		Remapping  string        `xml:"remapped_rows>remapped_row_pending"`
		Failed     string        `xml:"remapped_rows>remapped_row_failure"`
	} `xml:"gpu"`
}

// smiNode is an XML element whose children vary between GPUs.
type smiNode struct {
	XMLName xml.Name
	Text    string    `xml:",chardata"`
	Nodes   []smiNode `xml:",any"`
}

// uncorrected sums the uncorrectable errors: the elements with that name or, on older GPUs, the
// total of double-bit errors.
func (n smiNode) uncorrected() uint64 {
	sum := uint64(0)
	for _, c := range n.Nodes {
		switch name := c.XMLName.Local; {
		case strings.Contains(name, "uncorrectable"):
			sum += c.count()
		case name == "double_bit":
			for _, d := range c.Nodes {
				if d.XMLName.Local == "total" {
					sum += d.count()
				}
			}
		}
	}
	return sum
}

func (n smiNode) count() uint64 {
	count, _ := strconv.ParseUint(strings.TrimSpace(n.Text), 10, 64) // 0 for "N/A"
	return count
}

// parseSMIDetails parses the XML output into details by GPU UUID.
func parseSMIDetails(out []byte) (map[string]smiDetail, error) {
	var log smiXML
	if err := xml.Unmarshal(out, &log); err != nil {
		return nil, fmt.Errorf("read nvidia-smi -q -x: %w", err)
	}
	details := make(map[string]smiDetail, len(log.GPUs))
	for _, g := range log.GPUs {
		d := smiDetail{instances: g.Instances, processes: g.Processes}
		d.condition = condition{
			bus: busAddress(g.Bus), divided: g.MIG == "Enabled", hostPages: g.Addressing == "ATS",
			errors: g.Errors.uncorrected(), pending: g.Retiring == "Yes" || g.Remapping == "Yes", failed: g.Failed == "Yes",
			prohibited: g.Mode == "Prohibited", exclusive: strings.HasPrefix(g.Mode, "Exclusive"),
		}
		switch action := strings.ToLower(g.Recovery); {
		case strings.Contains(action, "reboot"):
			d.remedy = restart
		case strings.Contains(action, "reset"), strings.Contains(action, "drain"):
			d.remedy = reset
		}
		details[g.UUID] = d
	}
	return details, nil
}

var (
	listedCard     = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^GPU \d+: .*\(UUID: ([^)]+)\)`) })
	listedInstance = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^\s+MIG (\S+)\s+Device\s+(\d+): \(UUID: ([^)]+)\)`) })
)

// smiName identifies an instance in the output of nvidia-smi -L.
type smiName struct{ uuid, profile string }

// parseSMIList returns the names of all instances, by GPU UUID and instance number.
func parseSMIList(out []byte) map[string]map[int]smiName {
	names := map[string]map[int]smiName{}
	card := ""
	for line := range strings.Lines(string(out)) {
		if m := listedCard().FindStringSubmatch(line); m != nil {
			card = m[1]
			names[card] = map[int]smiName{}
			continue
		}
		if m := listedInstance().FindStringSubmatch(line); m != nil && card != "" {
			number, _ := strconv.Atoi(m[2]) // the regexp matches only digits
			names[card][number] = smiName{uuid: m[3], profile: m[1]}
		}
	}
	return names
}

// divide returns the instances of a GPU in MIG mode as separate GPUs.
func (d smiDetail) divide(card GPU, names map[int]smiName, p *people) []GPU {
	var gpus []GPU
	for _, i := range d.instances {
		name, known := names[i.Number]
		if !known {
			continue
		}
		g := instance(card, name.uuid, name.profile, i.Number)
		memory := i.Memory
		if memory.Total == "" {
			memory = i.SharedUsage
		}
		g.MemoryTotal, g.MemoryUsed = smiMiB(memory.Total), smiMiB(memory.Used)
		if g.MemoryTotal == 0 {
			g.MemoryTotal = sizeOfProfile(name.profile)
		}
		for _, x := range d.processes {
			pid, err := strconv.Atoi(x.PID)
			if err == nil && pid > 0 && x.GPU == i.GPU && x.Compute == i.Compute && strings.Contains(x.Type, "C") {
				g.Processes = append(g.Processes, p.describe(pid, smiMiB(x.Memory)))
			}
		}
		gpus = append(gpus, g)
	}
	return gpus
}

// smiMiB parses a size such as "40448 MiB". It returns 0 if the text is not a number.
func smiMiB(text string) uint64 {
	n, _ := smiNumber(strings.TrimSuffix(strings.TrimSpace(text), " MiB"))
	return mebibytes(n)
}

// sizeOfProfile returns the approximate memory size implied by a profile name: 10 GiB for
// "1g.10gb". It is the fallback for accounts that may not read the actual size.
func sizeOfProfile(profile string) uint64 {
	_, size, _ := strings.Cut(profile, ".")
	gb, _, _ := strings.Cut(size, "gb")
	n, _ := strconv.ParseUint(gb, 10, 16) // 0 if not a number
	return n << 30
}
