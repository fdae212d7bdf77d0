// How many UDP flows move to another endpoint when one of 100 is removed.
import { Lines } from "../lines.ts";
import type { BenchOptions, Row } from "../report.ts";
import { kubeProxy, Machine, ours } from "./machine.ts";

const ENDPOINTS = 100;
const FLOWS = 1000;

const addresses = Array.from({ length: ENDPOINTS }, (_, i) => `10.99.0.${100 + i}`);

/** Each endpoint replies with its address. */
const server = `
  for (const hostname of ${JSON.stringify(addresses)})
    await Bun.udpSocket({ hostname, port: 8080, socket: { data: (s, _, port, address) => { s.send(hostname, port, address); } } });
  console.log("up");`;

/** For each line on stdin, queries on every socket and prints which endpoint replied. */
const client = (address: string) => `
  const sockets = [], answers = [];
  for (let i = 0; i < ${FLOWS}; i++)
    sockets.push(await Bun.udpSocket({ connect: { hostname: "${address}", port: 80 }, socket: { data: (_, d) => { answers[i] = d.toString(); }, error() {} } }));
  const ask = async () => {
    answers.fill("");
    answers.length = 0;
    for (let round = 0; round < 100 && answers.filter(Boolean).length < ${FLOWS}; round++) {
      for (const [i, s] of sockets.entries()) if (!answers[i]) { try { s.send("?"); } catch {} }
      await Bun.sleep(50);
    }
    console.log(JSON.stringify(answers));
  };
  for await (const _ of console) await ask();`;

export async function flows({ quick }: BenchOptions): Promise<Row[]> {
  await using machine = await Machine.make(2);
  const { node } = machine;
  for (const address of addresses)
    await node.in(0, "ip", "addr", "add", `${address}/24`, "dev", "eth0");
  const serving = Bun.spawn([...node.prefix(0), process.execPath, "-e", server], {
    stdout: "pipe",
  });
  try {
    await serving.stdout.getReader().read();
    await machine.fill(0, 1, () => addresses, "UDP");
    const lines = new Lines("services");
    for (const program of [ours, ...(kubeProxy ? [kubeProxy] : [])]) {
      await using _proxy = await machine.proxy(program);
      for (let round = 0; round < (quick ? 1 : 5); round++) {
        await machine.move(0, addresses, "UDP");
        await Bun.sleep(2000);
        lines.add(
          program === ours,
          await moved(machine, round),
          `flows moved as one of ${ENDPOINTS} endpoints leaves`,
          "%",
          "about 1: its own",
          false,
        );
      }
    }
    return lines.rows(kubeProxy?.name ?? null);
  } finally {
    serving.kill();
  }
}

/** The percentage of flows whose endpoint changed. */
async function moved(machine: Machine, leaving: number): Promise<number> {
  const child = Bun.spawn(
    [...machine.node.prefix(1), process.execPath, "-e", client(machine.addressOf(0))],
    {
      stdin: "pipe",
      stdout: "pipe",
    },
  );
  const lines = child.stdout.pipeThrough(new TextDecoderStream()).getReader();
  const query = async () => {
    child.stdin.write("again\n");
    child.stdin.flush();
    let text = "";
    while (!text.endsWith("\n")) text += (await lines.read()).value ?? "\n";
    return JSON.parse(text) as string[];
  };
  try {
    const before = await query();
    await machine.move(
      0,
      addresses.filter((_, i) => i !== leaving),
      "UDP",
    );
    // A proxy may take as long as a second.
    await Bun.sleep(2000);
    const after = await query();
    return (100 * before.filter((address, i) => address !== after[i]).length) / FLOWS;
  } finally {
    child.kill();
    await child.exited;
  }
}
