// Calls a cluster by ioredis: a line of words on stdin, a line of JSON on stdout.
const { Cluster } = require("ioredis");
const { once } = require("node:events");

const connect = (options) => new Cluster([process.argv[2]], { slotsRefreshTimeout: 20000, ...options });
const cluster = connect();

// flows are what takes more than one command.
async function flows() {
  const other = connect({ scaleReads: "slave", shardedSubscribers: true });
  await once(other, "ready");
  const seen = [cluster.nodes("master").length, cluster.nodes("slave").length, await other.get("nothing")];
  seen.push(await cluster.multi().incr("{io}1").incr("{io}2").exec(), await cluster.pipeline().get("{io}1").lpop("{io}2").exec());
  for (const s of ["", "s"]) {
    const heard = once(other, s + "message");
    await other[s + "subscribe"]("io");
    await cluster[s + "publish"]("io", "hello");
    seen.push((await heard).slice(0, 2));
  }
  other.disconnect();
  return seen;
}

(async () => {
  for await (const line of require("node:readline").createInterface({ input: process.stdin })) {
    const [name, ...args] = line.split(" ");
    console.log(JSON.stringify(name === "flows" ? await flows() : await cluster.call(name.toLowerCase(), ...args).catch((e) => e.message)));
  }
  process.exit();
})();
