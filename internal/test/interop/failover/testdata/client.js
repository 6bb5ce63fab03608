// Usage: client.js ioredis|node-redis primary|replica host:port...
// For each key on stdin, it prints the results of INCR and of a following GET, or an error.
const [library, readFrom, ...addrs] = process.argv.slice(2);
const useReplicas = readFrom === "replica";
const ignore = () => {};

// A client may queue a call forever for a node that is gone.
const timeout = () => require("node:timers/promises").setTimeout(10000, "timeout");

async function connect() {
  if (library === "ioredis") {
    const { Cluster } = require("ioredis");
    return new Cluster(addrs, { scaleReads: useReplicas ? "slave" : "master" }).on("error", ignore);
  }
  const rootNodes = addrs.map((addr) => ({ url: "redis://" + addr }));
  return require("@redis/client").createCluster({ rootNodes, useReplicas }).on("error", ignore).connect();
}

(async () => {
  const cluster = await connect();
  const call = async (key) => `${await cluster.incr(key)} ${(await cluster.get(key)) ?? 0}`;
  for await (const key of require("node:readline").createInterface({ input: process.stdin })) {
    console.log(await Promise.race([call(key), timeout()]).catch((e) => JSON.stringify(`${e.constructor.name}: ${e.message}`)));
  }
  process.exit();
})();
