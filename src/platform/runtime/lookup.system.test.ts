// Each test is a process with its own network, /etc/hosts and resolv.conf.
import { expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { lacks } from "../../testing/needs.ts";
import { DEADLINE } from "../../testing/until.ts";
import { mustRun } from "../process.ts";

const files = {
  hosts:
    "127.0.0.1 localhost\n127.0.0.2 one.test other.test\n127.0.0.3 two.test\n127.0.0.2 two.test\n",
  "host.conf": "multi on\n",
  "nsswitch.conf": "hosts: files dns\n",
  "resolv.conf": "nameserver 127.0.0.1\noptions timeout:3 attempts:1\n",
};

const prelude = `
import { directFetch } from "${import.meta.dir}/../http/direct-fetch.ts";
import { externalFetch } from "${import.meta.dir}/../http/external.ts";
import { httpGet } from "${import.meta.dir}/../../kubelet/probes/http-get.ts";
import { dial } from "${import.meta.dir}/../../rpc/transport/client.ts";
import { dialHttp1 } from "${import.meta.dir}/../../rpc/transport/http1-client.ts";
import { issueCertificate } from "${import.meta.dir}/../crypto/certificate.ts";
const text = (sent) => sent.then((response) => response.text(), (error) => error instanceof DOMException ? error.name : error.code);
const http1 = (host, port, tls) => dialHttp1(host, port, { tls, connectTimeout: 20000, idle() {}, closed() {} });
const end = (result) => { console.log(JSON.stringify(result)); process.exit(0); };
`;

/** Runs the program, and returns the value that it passes to `end`. */
async function resultOf(program: string): Promise<unknown> {
  const dir = mkdtempSync(join(tmpdir(), "kubun-lookup-"));
  try {
    for (const [name, content] of Object.entries(files)) writeFileSync(join(dir, name), content);
    const prepare =
      'ip link set lo up; for name in *; do [ ! -e /etc/$name ] || mount --bind $name /etc/$name; done; exec "$@"';
    const argv = [
      "unshare",
      "--net",
      "--mount",
      "sh",
      "-ec",
      prepare,
      "sh",
      process.execPath,
      "-e",
      prelude + program,
    ];
    return JSON.parse(
      await mustRun(argv, {
        cwd: dir,
        env: { PATH: process.env.PATH, UV_THREADPOOL_SIZE: "2" },
        timeout: DEADLINE,
      }),
    );
  } finally {
    rmSync(dir, { recursive: true });
  }
}

const skips = lacks("root", "ip", "getent", "unshare");

test.skipIf(skips)(
  "lookups that the DNS server does not answer hold up neither file I/O nor other names",
  async () => {
    const result = await resultOf(`
      const asked = new Set();
      const { promise: allAsked, resolve } = Promise.withResolvers();
      const data = (_, query) => asked.add(/slow\\d+/.exec(query.toString("latin1"))[0]).size === 10 && resolve();
      await Bun.udpSocket({ hostname: "127.0.0.1", port: 53, socket: { data } });
      Bun.serve({ hostname: "127.0.0.2", port: 80, fetch: () => new Response("served") });
      const clients = [
        (host) => directFetch("http://" + host),
        (host) => externalFetch("http://" + host),
        (host) => httpGet({ action: {}, host, port: 80, purpose: "probe" }).catch((error) => Promise.reject(error.cause)),
        (host) => dial({ host, port: 80 }),
        (host) => http1(host, 80),
      ];
      let ended = 0;
      const slow = [...clients, ...clients].map((client, i) => text(client("slow" + i + ".test.")).finally(() => ended++));
      await allAsked;
      await (await import("node:fs/promises")).readFile("hosts");
      const other = await text(directFetch("http://one.test"));
      const aborted = await text(directFetch("http://slow0.test.", { signal: AbortSignal.timeout(1) }));
      end({ other, aborted, ended, codes: [...new Set(await Promise.all(slow))] });
    `);
    expect(result).toEqual({
      other: "served",
      aborted: "TimeoutError",
      ended: 0,
      codes: ["EAI_AGAIN"],
    });
  },
);

test.skipIf(skips)(
  "the name stays in the Host header, and the certificate must be for it",
  async () => {
    const result = await resultOf(`
      const nxdomain = (socket, query, port, address) => socket.send(query.fill(0x81, 2, 3).fill(0x83, 3, 4), port, address);
      await Bun.udpSocket({ hostname: "127.0.0.1", port: 53, socket: { data: nxdomain } });
      const times = { notBefore: new Date(Date.now() - 60000), notAfter: new Date(Date.now() + 3600000) };
      const { cert, key } = issueCertificate({ commonName: "server", usages: ["serverAuth"], hosts: ["one.test", "127.0.0.2"], ...times });
      const answer = (request) =>
        request.url.endsWith("/moved") ? Response.redirect("http://other.test") : new Response(request.headers.get("host"));
      Bun.serve({ hostname: "127.0.0.2", port: 80, fetch: answer });
      Bun.serve({ hostname: "127.0.0.2", port: 8443, fetch: answer, tls: { cert, key } });
      const tls = { ca: cert };
      const connects = (host) => http1(host, 8443, tls).then(() => true, () => false);
      end({
        right: await text(directFetch("https://one.test:8443", { tls })),
        wrong: await text(directFetch("https://other.test:8443", { tls })),
        sockets: [await connects("one.test"), await connects("other.test")],
        secondAddress: await text(directFetch("http://two.test")),
        probe: (await httpGet({ action: {}, host: "two.test", port: 80, purpose: "probe" })).body,
        redirected: [await text(directFetch("http://one.test/moved")), await text(externalFetch("http://one.test/moved"))],
        missing: await text(directFetch("http://missing.test")),
      });
    `);
    expect(result).toEqual({
      right: "one.test:8443",
      wrong: "ERR_TLS_CERT_ALTNAME_INVALID",
      sockets: [true, false],
      secondAddress: "two.test",
      probe: "two.test:80",
      redirected: ["other.test", "other.test"],
      missing: "ENOTFOUND",
    });
  },
);

test.skipIf(skips)("a name that is missing is not a timeout, though getent was slow", async () => {
  const result = await resultOf(`
    const nxdomain = (socket, query, port, address) => socket.send(query.fill(0x81, 2, 3).fill(0x83, 3, 4), port, address);
    await Bun.udpSocket({ hostname: "127.0.0.1", port: 53, socket: { data: nxdomain } });
    // By this clock, the first getent takes a second, and the next one no time.
    let runs = 0;
    performance.now = () => Math.min(runs, 1) * 1000;
    const spawn = Bun.spawn;
    Bun.spawn = (argv, options) => (runs++, spawn(argv, { ...options, timeout: undefined }));
    end([await text(directFetch("http://missing.test")), runs]);
  `);
  expect(result).toEqual(["ENOTFOUND", 2]);
});
