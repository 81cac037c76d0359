package comparison

import (
	"cmp"
	"fmt"
	"runtime"
	"strings"

	"golang.org/x/sys/unix"
)

// Environment describes the machine of a run. It names hardware and versions,
// never the host or a path.
type Environment struct {
	CPU    string `json:"cpu"`
	Cores  int    `json:"cores"`
	Memory string `json:"memory"`
	Kernel string `json:"kernel"`
	Go     string `json:"go"`
	OS     string `json:"os"`
}

// ReadEnvironment looks at this machine.
func ReadEnvironment() Environment {
	e := Environment{CPU: cmp.Or(processorModel(), "unknown"), Cores: runtime.NumCPU(), Go: runtime.Version(), OS: runtime.GOOS + "/" + runtime.GOARCH}
	if bytes, known := memoryTotal(); known {
		e.Memory = fmt.Sprintf("%.1f GiB", float64(bytes)/(1<<30))
	}
	var name unix.Utsname
	if unix.Uname(&name) == nil {
		e.Kernel = unix.ByteSliceToString(name.Sysname[:]) + " " + unix.ByteSliceToString(name.Release[:])
	}
	return e
}

// Line is the hardware in one line.
func (e Environment) Line() string {
	parts := []string{e.CPU, fmt.Sprintf("%d cores", e.Cores)}
	if e.Memory != "" {
		parts = append(parts, e.Memory)
	}
	if e.Kernel != "" {
		parts = append(parts, e.Kernel)
	}
	return strings.Join(append(parts, e.Go), ", ")
}
