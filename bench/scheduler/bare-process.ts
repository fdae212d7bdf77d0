// Runs one workload on the bare scheduler and prints the result as JSON. Each run has its own
// process, because earlier runs slow down later ones.
import { Bare } from "./bare.ts";
import { workloads } from "./workloads.ts";

const [name, max] = process.argv.slice(2);
const { rate, times } = new Bare(workloads.find((w) => w.name === name)!, Number(max)).run();
const percentile = (of: number) => times[Math.floor(times.length * of)]!;
process.stdout.write(JSON.stringify({ rate, p50: percentile(0.5), p99: percentile(0.99) }));
