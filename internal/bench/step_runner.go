package bench

import "runtime"

// stepRunner advances an implementation through a workload's steps on demand. Each step depends on the earlier
// ones, so those run first, unmeasured.
type stepRunner struct {
	runConfig
	impl  impl
	steps []step
	end   func()
	at    int     // index of the current step
	left  []int32 // elements that the current step has yet to process
}

// close closes the instance of the implementation that is being benchmarked.
func (c *stepRunner) close() {
	if c.end != nil {
		c.end()
	}
	c.end = nil
	c.steps = nil
	c.left = nil
}

// open creates an empty instance of the implementation that is being benchmarked, and rewinds to the workload's
// first step.
func (c *stepRunner) open() {
	c.close()
	c.steps, c.end = c.impl.open(c.data)
	c.startStep(0)
}

func (c *stepRunner) startStep(step int) {
	c.at = step
	c.left = c.order(uint64(step))
	if c.steps[step].all {
		c.left = c.left[:1]
	}
}

// seek prepares for timing the given step of the workload, by running all earlier steps. If the given step has
// already processed all its elements, or a later step has begun, seek first starts over with an empty instance of
// the implementation.
func (c *stepRunner) seek(step int) {
	if c.end != nil && c.at == step && len(c.left) > 0 {
		return
	}
	if c.end == nil || c.at >= step {
		c.open()
	}
	for c.at < step {
		if do := c.steps[c.at].do; do != nil && len(c.left) > 0 {
			c.runParallel(c.left, do)
		}
		c.startStep(c.at + 1)
	}
	runtime.GC()
}

// has reports whether the implementation supports the step.
func (c *stepRunner) has(step int) bool {
	if c.end == nil {
		c.open()
	}
	return c.steps[step].do != nil
}

// take returns the indexes of up to n elements that the given workload step has not processed yet, and marks them
// as processed; the caller must then run the step on them. If the step has no elements left, take first restarts
// the workload and runs it up to that step.
//
// A step that reads a whole collection is an exception. It changes nothing and can be repeated, so take does not
// mark its elements as processed.
func (c *stepRunner) take(step, n int) []int32 {
	c.seek(step)
	part := c.left[:min(n, len(c.left))]
	if !c.steps[step].all { // a whole-collection step is read-only and can be repeated
		c.left = c.left[len(part):]
	}
	return part
}

// elementsPerOp returns the number of elements that one operation of the step covers.
func (c *stepRunner) elementsPerOp(step int) int {
	if c.steps[step].all {
		return c.count
	}
	return 1
}
