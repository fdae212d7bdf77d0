// `client.js FILE` does the jobs in FILE, and prints their results.
import { readFileSync } from "node:fs";
import { DEFAULT_VERSION } from "../../../src/api/version.ts";
import { httpGet } from "../../../src/kubelet/probes/http-get.ts";
import { HttpClient } from "../../../src/platform/http/client.ts";
import { addHostAliases } from "../../../src/platform/runtime/lookup.ts";
import { http2Engine } from "../../../src/rpc/transport/http2-engine.ts";
import { hostNames, type Job, type Results } from "./cases.ts";

const TIMEOUT = 20_000;

async function probe({ id, probe }: Job): Promise<string> {
  const { port, path, scheme } = probe!;
  const { status, body } = await httpGet({
    action: { port, path, scheme, httpHeaders: [{ name: "User-Agent", value: id }] },
    host: "127.0.0.1",
    port,
    purpose: "probe",
    version: DEFAULT_VERSION,
    signal: AbortSignal.timeout(TIMEOUT),
  });
  return `${status} ${body}`;
}

async function perform(job: Job): Promise<string[]> {
  const { id, ca, http2, proxy, requests } = job;
  if (!requests) return [await probe(job).catch(() => "error")];
  const client = new HttpClient({
    http2: http2 ? http2Engine : undefined,
    proxy: () => (proxy ? { url: proxy } : undefined),
  });
  const results: string[] = [];
  for (const { url, headers, repeated = [], ...request } of requests) {
    const signal = AbortSignal.timeout(TIMEOUT);
    // Only the API client asks for HTTP/2.
    const duration = http2 ? "short" : undefined;
    const result = client
      .fetch(url, {
        ...request,
        headers: [
          ...Object.entries({ ...headers, "user-agent": id }),
          ...repeated.map((value): [string, string] => ["x-repeated", value]),
        ],
        tls: { ca },
        signal,
        duration,
      })
      .then(async (response) => `${response.status} ${await response.text()}`);
    results.push(await result.catch(() => "error"));
  }
  client.close();
  return results;
}

const [file = ""] = process.argv.slice(2);
addHostAliases([{ ip: "127.0.0.1", hostnames: hostNames }]);
const results: Results = {};
for (const job of JSON.parse(readFileSync(file, "utf8")) as Job[])
  results[job.id] = await perform(job);
console.log(JSON.stringify(results));
