package queue

import "context"

// Pause makes the workers of all processes stop claiming jobs until [Queue.Resume] is called. Running jobs continue,
// and jobs can still be added. The state is stored with the queue. O(1).
func (q *Queue[T]) Pause(ctx context.Context) error {
	return q.untyped.pause(ctx)
}

func (q *queue) pause(ctx context.Context) error {
	if err := q.checkData(ctx, q.store); err != nil {
		return q.wrap("pause", err)
	}
	_, err := pauseScript.runRepeatable(ctx, q.store, q.keys, true)
	return q.wrap("pause", err)
}

// Resume undoes [Queue.Pause]. O(1).
func (q *Queue[T]) Resume(ctx context.Context) error {
	return q.untyped.resume(ctx)
}

func (q *queue) resume(ctx context.Context) error {
	if err := q.checkData(ctx, q.store); err != nil {
		return q.wrap("resume", err)
	}
	_, err := pauseScript.runRepeatable(ctx, q.store, q.keys, false)
	return q.wrap("resume", err)
}
