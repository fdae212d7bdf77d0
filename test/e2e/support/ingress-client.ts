// A program that sends steady requests to an Ingress, each on a new connection, and echoes on one
// WebSocket. It counts its rounds in the file `rounds`, and prints its failures once the file `stop`
// exists. Its argument is the Ingress's HOST:PORT.
import { existsSync, renameSync, writeFileSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";

const TIMEOUT = 20_000;
const address = process.argv[2];
const failures: string[] = [];

const socket = new WebSocket(`ws://${address}/`);
socket.onclose = ({ code }) => failures.push(`the WebSocket closed with ${code}`);
const next = (event: "open" | "message"): Promise<unknown> =>
  new Promise((resolve, reject) => {
    const timer = setTimeout(() => reject(new Error(`no WebSocket ${event}`)), TIMEOUT);
    socket.addEventListener(event, () => resolve(clearTimeout(timer)), { once: true });
  });

async function request(): Promise<void> {
  const signal = AbortSignal.timeout(TIMEOUT);
  const response = await fetch(`http://${address}/`, { keepalive: false, signal });
  const text = await response.text();
  if (!response.ok) throw new Error(text);
}

await next("open");
for (let round = 1; !existsSync("stop"); round++) {
  const echoed = next("message");
  socket.send("ping");
  await Promise.all([echoed, request()].map((done) => done.catch((e) => failures.push(`${e}`))));
  writeFileSync("rounds.new", String(round));
  renameSync("rounds.new", "rounds");
  await delay(20);
}
console.log(JSON.stringify([...new Set(failures)]));
process.exit();
