// A worker in a process of its own: worker.js PORT QUEUE OPTIONS. The name of a job says what it does.
const { Worker } = require('bullmq');

const [port, queue, options] = process.argv.slice(2);
let turns = 0;

const work = {
  turn: async () => ++turns,
  report: async (job) => {
    await job.log('half of it');
    await job.updateProgress(50);
    return job.data;
  },
  sum: async (job) => Object.values(await job.getChildrenValues()).reduce((a, b) => a + b, 0),
  fail: async (job) => {
    if (job.attemptsMade < job.data) throw new Error(`attempt ${job.attemptsMade}`);
    return job.attemptsMade;
  },
  hang: (job) => (job.attemptsStarted > 1 ? Promise.resolve('taken over') : new Promise(() => {})),
};

const worker = new Worker(queue, (job) => work[job.name](job), { connection: { port: Number(port) }, ...JSON.parse(options) });
worker.on('error', (err) => {
  console.error(err);
  process.exit(1);
});
process.on('message', async () => {
  await worker.close();
  process.disconnect();
});
process.on('disconnect', () => process.exit());
worker.waitUntilReady().then(() => process.send('ready'));
