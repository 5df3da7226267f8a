//go:build go1.24

// Package stub reports calls of code that does not exist on WASI. The repairs of ../../port import it.
package stub

import (
	"os"
	"runtime"
	"strconv"
	"strings"
)

// framesMax is how much of the stack is searched.
const framesMax = 256

// Called ends the program, so that no `recover` can hide the call. The simulation knows the start of the message
// (ProgramFailure::STUB_CALLED). The result lets a stub be a terminating statement.
func Called(name string) any {
	message := "fatal error: the program called a stub: " + name + " does not compile for WebAssembly (WASI)"
	if stack := callers(); len(stack) > 1 {
		message += "; the caller is " + stack[1].Function + " (" + stack[1].File + ":" + strconv.Itoa(stack[1].Line) + ")"
	}
	os.Stderr.WriteString("\n" + message + ". Turn off the feature that makes this call, or provide the code in a *_wasip1.go file\n")
	os.Exit(2)
	return nil
}

// Initializing reports whether a package is being initialized. A system call then fails as it does on a kernel that lacks
// it, because no option of the program could avoid the call.
func Initializing(name string) bool {
	for _, frame := range callers() {
		if strings.HasPrefix(frame.Function, "runtime.doInit") {
			os.Stderr.WriteString("seaworthy: " + name + " is a stub, and returned ENOSYS to a package initializer\n")
			return true
		}
	}
	return false
}

// callers returns the stack, starting with the stub.
func callers() (stack []runtime.Frame) {
	counters := make([]uintptr, framesMax)
	frames := runtime.CallersFrames(counters[:runtime.Callers(3, counters)])
	for more := true; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		stack = append(stack, frame)
	}
	return stack
}
