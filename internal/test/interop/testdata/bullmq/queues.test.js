// What BullMQ promises, on the server of PORT: each test has a queue, and workers in processes of their own.
const assert = require('node:assert/strict');
const { fork } = require('node:child_process');
const { once } = require('node:events');
const path = require('node:path');
const { describe, test } = require('node:test');
const { FlowProducer, Queue, QueueEvents } = require('bullmq');
const { Redis } = require('ioredis');

const connection = { host: '127.0.0.1', port: Number(process.env.PORT) };
const patience = 60_000;

// open gives a queue, and what is heard of it, until the test ends.
async function open(t, name) {
  const queue = new Queue(name, { connection });
  const events = new QueueEvents(name, { connection, lastEventId: '0-0' });
  t.after(() => Promise.all([queue.close(), events.close()]));
  return { queue, events, result: (job) => job.waitUntilFinished(events, patience) };
}

// work starts a worker, which is closed when the test ends.
async function work(t, name, options = {}) {
  const worker = fork(path.join(__dirname, 'worker.js'), [connection.port, name, JSON.stringify(options)]);
  const end = once(worker, 'exit');
  t.after(async () => {
    if (worker.connected) worker.send('close');
    const [code, signal] = await end;
    assert.ok(code === 0 || signal === 'SIGKILL', `a worker ends with ${code ?? signal}`);
  });
  await Promise.race([once(worker, 'message'), end]);
  return worker;
}

// until waits for what is asked for again and again.
async function until(isTrue) {
  for (const end = Date.now() + patience; !(await isTrue()); ) {
    assert.ok(Date.now() < end, `in vain: ${isTrue}`);
    await new Promise((wake) => setTimeout(wake, 10));
  }
}

describe('BullMQ', { concurrency: true, timeout: 2 * patience }, () => {
  test('events tell what becomes of a job', async (t) => {
    const { queue, events, result } = await open(t, 'events');
    const heard = [];
    for (const name of ['added', 'waiting', 'active', 'progress', 'completed']) {
      events.on(name, (event) => heard.push([name, event.jobId]));
    }
    const data = { text: 'Grüße \0 "quoted"', list: [1, 2.5, null] };
    const job = await queue.add('report', data);
    await work(t, 'events');
    assert.deepEqual(await result(job), data);
    await until(() => heard.length >= 5);
    assert.deepEqual(heard, ['added', 'waiting', 'active', 'progress', 'completed'].map((name) => [name, job.id]));
    assert.deepEqual((await queue.getJobLogs(job.id)).logs, ['half of it']);
    assert.equal((await queue.getJob(job.id)).progress, 50);
  });

  test('a paused queue keeps its jobs, and gives them by priority', async (t) => {
    const { queue, result } = await open(t, 'order');
    await queue.pause();
    const jobs = await queue.addBulk([5, 3, 3, undefined, 1].map((priority) => ({ name: 'turn', opts: { priority } })));
    await work(t, 'order');
    assert.ok(await queue.isPaused());
    assert.equal(await queue.getCompletedCount(), 0);
    await queue.resume();
    assert.deepEqual(await Promise.all(jobs.map(result)), [5, 3, 4, 1, 2]);
  });

  test('delayed jobs wait until it is time', async (t) => {
    const { queue, result } = await open(t, 'delays');
    const delays = [600, 300];
    const jobs = await queue.addBulk(delays.map((delay) => ({ name: 'turn', opts: { delay } })));
    assert.equal(await queue.getDelayedCount(), 2);
    await work(t, 'delays');
    assert.deepEqual(await Promise.all(jobs.map(result)), [2, 1]);
    for (const [i, { id }] of jobs.entries()) {
      const { processedOn, timestamp } = await queue.getJob(id);
      assert.ok(processedOn - timestamp >= delays[i]);
    }
  });

  test('jobs that fail are tried again', async (t) => {
    const { queue, events, result } = await open(t, 'retries');
    const waits = [];
    events.on('delayed', ({ jobId }) => waits.push(jobId));
    await work(t, 'retries');
    const backoff = { type: 'exponential', delay: 100 };
    const better = await queue.add('fail', 2, { attempts: 3, backoff });
    assert.equal(await result(better), 2);
    await until(() => waits.length >= 2);
    assert.deepEqual(waits, [better.id, better.id]);
    const { finishedOn, timestamp } = await queue.getJob(better.id);
    assert.ok(finishedOn - timestamp >= 300);

    const worse = await queue.add('fail', 3, { attempts: 3 });
    const failed = once(events, 'failed');
    await assert.rejects(result(worse), /attempt 2/);
    await failed;
    assert.equal(await worse.getState(), 'failed');
    assert.equal((await queue.getJob(worse.id)).stacktrace.length, 3);
    await worse.retry();
    assert.equal(await result(worse), 3);
  });

  test('a parent waits for its children, in other queues too', async (t) => {
    const { queue, result } = await open(t, 'parents');
    await open(t, 'children');
    const flows = new FlowProducer({ connection });
    t.after(() => flows.close());
    const turn = { name: 'turn', queueName: 'children' };
    const { job, children } = await flows.add({
      name: 'sum', queueName: 'parents',
      children: [turn, turn, { name: 'sum', queueName: 'parents', children: [turn, turn] }],
    });
    assert.equal(await job.getState(), 'waiting-children');
    assert.equal(await queue.getWaitingChildrenCount(), 2);
    await Promise.all([work(t, 'parents'), work(t, 'children')]);
    assert.equal(await result(job), 1 + 2 + 3 + 4);
    assert.equal(children.length, 3);
    assert.equal(Object.keys((await job.getDependencies()).processed).length, 3);

    const fails = { name: 'fail', data: 1, queueName: 'children', opts: { failParentOnFailure: true } };
    const doomed = await flows.add({ name: 'sum', queueName: 'parents', children: [fails] });
    await assert.rejects(result(doomed.job), /failed/);
  });

  test('a scheduler makes jobs again and again', async (t) => {
    const { queue } = await open(t, 'schedule');
    await work(t, 'schedule');
    await queue.upsertJobScheduler('often', { every: 100, limit: 4 }, { name: 'turn' });
    await queue.upsertJobScheduler('rarely', { pattern: '0 0 1 1 *' }, { name: 'turn' });
    await until(async () => (await queue.getCompletedCount()) === 4);
    const [january] = await queue.getDelayed();
    assert.equal(new Date(january.timestamp + january.delay).getMonth(), 0);
    assert.ok(await queue.removeJobScheduler('rarely'));
    assert.equal(await queue.getDelayedCount(), 0);
    const made = (await queue.getCompleted()).map((job) => job.returnvalue);
    assert.deepEqual(made, [4, 3, 2, 1]);
  });

  test('jobs of a worker that was killed are taken over', async (t) => {
    const { queue, events, result } = await open(t, 'stalled');
    const options = { lockDuration: 1000, stalledInterval: 500, maxStalledCount: 10 };
    const killed = await work(t, 'stalled', options);
    const job = await queue.add('hang');
    await until(async () => (await job.getState()) === 'active');
    killed.kill('SIGKILL');
    const stalled = once(events, 'stalled');
    await work(t, 'stalled', options);
    assert.equal(await result(job), 'taken over');
    assert.equal((await stalled)[0].jobId, job.id);
  });

  test('several workers share many jobs, and do each once', async (t) => {
    const { queue } = await open(t, 'shared');
    await Promise.all([work(t, 'shared', { concurrency: 10 }), work(t, 'shared', { concurrency: 10 })]);
    await Promise.all(Array.from({ length: 300 }, () => queue.add('turn')));
    await until(async () => (await queue.getCompletedCount()) === 300);
    const attempts = (await queue.getCompleted()).map((job) => job.attemptsStarted);
    assert.deepEqual(attempts, Array(300).fill(1));
  });

  test('a limiter holds several workers back', async (t) => {
    const { queue, result } = await open(t, 'limited');
    const limiter = { max: 3, duration: 500 };
    await Promise.all([work(t, 'limited', { limiter }), work(t, 'limited', { limiter, concurrency: 4 })]);
    const jobs = await queue.addBulk(Array.from({ length: 10 }, () => ({ name: 'turn' })));
    await Promise.all(jobs.map(result));
    const begun = (await queue.getCompleted()).map((job) => job.processedOn).sort((a, b) => a - b);
    assert.ok(begun[9] - begun[0] >= 1000, `${begun}`);
  });

  test('jobs are removed', async (t) => {
    const { queue } = await open(t, 'removal');
    const job = await queue.add('turn', null, { jobId: 'mine' });
    await queue.add('turn', null, { jobId: 'mine' });
    const first = await queue.add('turn', null, { deduplication: { id: 'once' } });
    const second = await queue.add('turn', null, { deduplication: { id: 'once' } });
    assert.equal(first.id, second.id);
    await queue.add('turn', null, { delay: 1e6 });
    await queue.add('turn', null, { priority: 1 });
    assert.deepEqual(await queue.getJobCounts('waiting', 'delayed', 'prioritized'), { waiting: 2, delayed: 1, prioritized: 1 });
    await job.remove();
    assert.equal(await queue.getJob('mine'), undefined);
    assert.equal((await queue.clean(0, 10, 'wait')).length, 1);
    await queue.drain(true);
    assert.equal(await queue.count(), 0);
    await queue.obliterate();
    const client = new Redis(connection);
    t.after(() => client.quit());
    assert.deepEqual(await client.keys('bull:removal:*'), []);
  });
});
