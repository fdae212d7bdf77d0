// Real kubectl and @kubernetes/client-node against our server, directly and through our proxy.
//
// @integration
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { type AddressInfo, connect, createServer } from "node:net";
import { lacks } from "../../testing/needs.ts";
import { type TestApiserver, testApiserver } from "../testing/apiserver.ts";
import { WebSocketConnection } from "../websocket/connection.ts";
import { dialUpgrade } from "./dial.ts";
import {
  acceptExec,
  acceptPortForward,
  type ByteStream,
  copy,
  dialExec,
  dialPortForward,
  type ExecSession,
  execStreams,
  exitCode,
  exitStatus,
  failureStatus,
  proxyExec,
  proxyPortForward,
  type Upgrade,
  UpgradeRefused,
} from "./mod.ts";
import { encodeStatus } from "./protocol.ts";

const bytes = (text: string) => new TextEncoder().encode(text);
const text = async (readable: AsyncIterable<Uint8Array>) => {
  const chunks: Uint8Array[] = [];
  for await (const chunk of readable) chunks.push(chunk);
  return Buffer.concat(chunks).toString();
};

/** Fake commands, by their name in the query. */
const commands: Record<string, (session: ExecSession, ...args: string[]) => Promise<void>> = {
  async exit(session, code = "0") {
    await session.stdout?.write(bytes("to stdout\n"));
    await session.stderr?.write(bytes("to stderr\n"));
    session.finish(exitStatus(Number(code)));
  },
  async afterStdin(session, name = "", ...args) {
    await text(session.stdin!);
    await commands[name]!(session, ...args);
  },
  async cat(session) {
    for await (const chunk of session.stdin!) await session.stdout!.write(chunk);
    session.finish(exitStatus(0));
  },
  async big(session, size = "0") {
    for (let left = Number(size); left > 0; left -= 32768)
      await session.stdout!.write(new Uint8Array(Math.min(left, 32768)).fill(97));
    session.finish(exitStatus(0));
  },
  async burst(session, size = "0") {
    session.stdout!.write(new Uint8Array(Number(size)));
    session.finish(exitStatus(0));
  },
  async count(session) {
    received.resolve((await text(session.stdin!)).length);
    session.finish(exitStatus(0));
  },
  async sizes(session) {
    for await (const { width, height } of session.resize!) {
      await session.stdout!.write(bytes(`${width}x${height}\n`));
      if (width === 1) break;
    }
    session.finish(exitStatus(0));
  },
  async broken(session) {
    session.finish(failureStatus("the runtime is on fire"));
  },
  async hang(session) {
    await session.stdout!.write(bytes("hanging\n"));
    await new Promise((resolve) => session.signal.addEventListener("abort", resolve));
    onDisconnect?.();
  },
};
/** How many bytes `count` or port 83 got. */
let received = Promise.withResolvers<number>();
let onDisconnect: (() => void) | undefined;

async function serve(upgrade: Upgrade, url: URL): Promise<void> {
  if (url.pathname.endsWith("/portforward")) return acceptPortForward(upgrade, forward);
  const session = await acceptExec(upgrade, execStreams(url.searchParams));
  const [name = "exit", ...args] = url.searchParams.getAll("command");
  // Simulates a kubelet that exits during the session.
  if (name === "lost") upgrade.socket.end();
  else if (session) await commands[name]!(session, ...args);
}

/**
 * Port 81 is closed, 82 sends a greeting and closes, 83 counts bytes, and any other reverses a
 * line.
 */
async function forward(port: number, stream: ByteStream): Promise<void> {
  if (port === 81) throw new Error("connection refused");
  if (port === 83) return received.resolve((await text(stream.readable)).length);
  if (port === 82) {
    await stream.write(bytes("bye"));
    stream.end();
    await text(stream.readable);
    return;
  }
  const line = await text(stream.readable);
  await stream.write(bytes(`${port} ${[...line].reverse().join("")}`));
  stream.end();
}

let direct: TestApiserver;
let proxied: TestApiserver;
beforeAll(async () => {
  direct = await testApiserver((upgrade, url) => void serve(upgrade, url));
  proxied = await testApiserver((upgrade, url) => {
    const unreachable = url.searchParams.getAll("command")[0] === "away";
    const target = {
      url: (unreachable ? "https://127.0.0.1:1" : direct.url) + url.pathname + url.search,
      tls: { ca: direct.cert },
    };
    void (url.pathname.endsWith("/portforward")
      ? proxyPortForward(upgrade, target)
      : proxyExec(upgrade, target));
  });
});
afterAll(async () => {
  await proxied.close();
  await direct.close();
});

const kubectl = Bun.which("kubectl");

for (const transport of ["WebSocket", "SPDY"]) {
  for (const route of ["directly", "through the proxy"]) {
    describe.skipIf(lacks("kubectl"))(`kubectl over ${transport}, ${route}`, () => {
      const websockets = String(transport === "WebSocket");
      // Some kubectl versions read a WebSocket before they have created its streams, and discard
      // what comes that early. The end of stdin shows that the streams exist. The server's first,
      // empty message can still come too early, as upstream's does.
      const exec =
        transport === "WebSocket" ? ["exec", "-i", "p", "--", "afterStdin"] : ["exec", "p", "--"];
      const withoutEarlyMessage = (stderr: string): string =>
        stderr.replace(/^.* Unknown stream id 1, discarding message\n/m, "");
      const spawn = (stdin: Blob | null, args: string[]) => {
        const { url } = route === "directly" ? direct : proxied;
        const env = {
          ...process.env,
          KUBECONFIG: "/dev/null",
          KUBECTL_REMOTE_COMMAND_WEBSOCKETS: websockets,
          KUBECTL_PORT_FORWARD_WEBSOCKETS: websockets,
        };
        return Bun.spawn(
          [kubectl!, "--server", url, "--insecure-skip-tls-verify", "--token", "t", ...args],
          {
            env,
            stdin,
            stdout: "pipe",
            stderr: "pipe",
          },
        );
      };
      const run = async (stdin: Blob | null, ...args: string[]) => {
        const child = spawn(stdin, args);
        const [out, err] = await Promise.all([
          new Response(child.stdout).text(),
          new Response(child.stderr).text(),
        ]);
        return { out, err: withoutEarlyMessage(err), code: await child.exited };
      };

      test("exec gives both outputs and the exit code", async () => {
        expect(await run(null, ...exec, "exit")).toEqual({
          out: "to stdout\n",
          err: "to stderr\n",
          code: 0,
        });
        const failed = await run(null, ...exec, "exit", "42");
        expect(failed).toEqual({
          out: "to stdout\n",
          err: "to stderr\ncommand terminated with exit code 42\n",
          code: 42,
        });
        expect(
          (transport === "SPDY" ? direct : route === "directly" ? direct : proxied).upgrades.at(-1),
        ).toBe(transport === "SPDY" ? "SPDY/3.1" : "websocket");
      });

      test("the end of stdin reaches the command, after all of it", async () => {
        const input = "0123456789".repeat(300_000);
        const { out, code } = await run(new Blob([input]), "exec", "-i", "p", "--", "cat");
        expect([out === input, code]).toEqual([true, 0]);
      });

      test("large output arrives complete", async () => {
        expect((await run(null, ...exec, "big", "10000000")).out.length).toBe(10_000_000);
      });

      test("attach gives the output", async () => {
        expect((await run(null, "attach", "p")).out).toBe("to stdout\n");
      });

      test("a command that cannot be run reports why", async () => {
        const { err, code } = await run(null, ...exec, "broken");
        expect([err, code]).toEqual([expect.stringContaining("the runtime is on fire"), 1]);
      });

      test("a client's disconnect is detected", async () => {
        const left = new Promise<void>((resolve) => (onDisconnect = resolve));
        const child = spawn(null, [...exec, "hang"]);
        await child.stdout.getReader().read();
        child.kill("SIGKILL");
        await Promise.all([child.exited, left]);
      });

      test("port-forward carries connections, and reports closed ports", async () => {
        const child = spawn(null, ["port-forward", "p", ":80", ":81"]);
        try {
          const reader = child.stdout.getReader();
          let lines = "";
          while (!/-> 81\n/.test(lines))
            lines += new TextDecoder().decode((await reader.read()).value);
          const local = (port: number) =>
            Number(new RegExp(`127.0.0.1:(\\d+) -> ${port}`).exec(lines)![1]);
          const roundTrip = async (port: number, line: string) => {
            const socket = connect({ host: "127.0.0.1", port: local(port), allowHalfOpen: true });
            socket.on("error", () => {});
            socket.end(line);
            return text(socket);
          };
          expect(
            await Promise.all(
              ["abc", "defg", "x".repeat(100_000)].map((line) => roundTrip(80, line)),
            ),
          ).toEqual(["80 cba", "80 gfed", `80 ${"x".repeat(100_000)}`]);
          expect(await roundTrip(81, "abc").catch(() => "")).toBe("");
          child.kill("SIGINT");
          expect(await new Response(child.stderr).text()).toContain("connection refused");
        } finally {
          child.kill("SIGKILL");
          await child.exited;
        }
      });

      // Over SPDY, kubectl treats any close as success.
      if (transport === "WebSocket")
        test("a command that ends without a status has failed", async () => {
          const { err, code } = await run(null, "exec", "p", "--", "lost");
          expect([err, code]).toEqual([
            expect.stringMatching(/the SPDY connection is closed|unexpected EOF/),
            1,
          ]);
        });

      if (route === "through the proxy") {
        test("an unreachable kubelet is named in the error", async () => {
          const { err, code } = await run(null, "exec", "p", "--", "away");
          expect([err, code]).toEqual([
            expect.stringContaining("error dialing backend: 127.0.0.1:1"),
            1,
          ]);
        });
      }
    });
  }
}

describe("our client", () => {
  const target = (query: string) => ({
    url: `${direct.url}/api/v1/namespaces/default/pods/p/exec?${query}`,
    tls: { ca: direct.cert },
  });

  test("runs a command with its terminal's sizes", async () => {
    const streams = { stdin: true, stdout: true, stderr: false, tty: true };
    const command = await dialExec(target("command=sizes&stdin=1&stdout=1&tty=1"), streams);
    command.resize({ width: 80, height: 24 });
    command.resize({ width: 1, height: 2 });
    expect(await text(command.stdout!)).toBe("80x24\n1x2\n");
    expect(exitCode(await command.status)).toBe(0);
    command.close();
  });

  test("gets the exit code, and the message of a failure", async () => {
    const streams = { stdin: false, stdout: true, stderr: true, tty: false };
    const command = await dialExec(target("command=exit&command=3&stdout=1&stderr=1"), streams);
    expect([
      await text(command.stdout!),
      await text(command.stderr!),
      exitCode(await command.status),
    ]).toEqual(["to stdout\n", "to stderr\n", 3]);
    const broken = await dialExec(target("command=broken&stdout=1&stderr=1"), streams);
    const status = await broken.status;
    expect([exitCode(status), status.message]).toEqual([
      undefined,
      "Internal error occurred: the runtime is on fire",
    ]);
  });

  test("treats a close without a status as a failure", async () => {
    const command = await dialExec(target("command=lost&stdout=true"), {
      stdin: false,
      stdout: true,
      stderr: false,
      tty: false,
    });
    expect(await command.status).toMatchObject({ status: "Failure" });
  });

  test("forwards ports", async () => {
    const session = await dialPortForward({
      url: `${direct.url}/api/v1/namespaces/default/pods/p/portforward`,
      tls: { ca: direct.cert },
    });
    const [open, closed] = await Promise.all([session.connect(8080), session.connect(81)]);
    open.write(bytes("hello"));
    open.end();
    expect([await text(open.readable), await open.error, await closed.error]).toEqual([
      "8080 olleh",
      "",
      "error forwarding port 81: connection refused",
    ]);
    session.close();
    await session.closed;
  });

  test("reports an error response, and a failure to connect", async () => {
    const streams = { stdin: false, stdout: false, stderr: false, tty: false };
    const refused = await dialExec(target("command=exit"), streams).catch((error) => error);
    expect(refused).toBeInstanceOf(UpgradeRefused);
    expect([refused.status, refused.message]).toEqual([
      400,
      expect.stringContaining("at least 1 of stdin, stdout, stderr"),
    ]);
    const other = createServer((socket) => socket.end("220 mail ready\r\n\r\n")).listen(
      0,
      "127.0.0.1",
    );
    await new Promise((resolve) => other.once("listening", resolve));
    const { port } = other.address() as AddressInfo;
    await expect(dialExec({ url: `http://127.0.0.1:${port}/` }, streams)).rejects.toThrow(
      "malformed HTTP status code",
    );
    other.close();
  });

  test("reads the body of an error response that arrives after its header", async () => {
    const slow = createServer(async (socket) => {
      for (const part of [
        "HTTP/1.1 500 Internal Server Error\r\nContent-Length: 9\r\n\r\n",
        "not ",
        "found",
      ]) {
        socket.write(part);
        await Bun.sleep(50);
      }
      socket.destroy();
    }).listen(0, "127.0.0.1");
    await new Promise((resolve) => slow.once("listening", resolve));
    const refused = await dialUpgrade(
      { url: `http://127.0.0.1:${(slow.address() as AddressInfo).port}/` },
      [],
    ).catch((error) => error);
    slow.close();
    expect(Buffer.from(refused.body).toString()).toBe("not found");
  });
});

test("a dial that is aborted before its socket exists fails with the abort's reason", async () => {
  using server = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => new Response() });
  const caller = new AbortController();
  const dialed = dialUpgrade({ url: server.url.href, signal: caller.signal }, []);
  caller.abort(new Error("the caller left"));
  await expect(dialed).rejects.toThrow("the caller left");
});

test("a status is escaped as Go escapes JSON", () => {
  const encoded = encodeStatus("v4.channel.k8s.io", { metadata: {}, message: "echo >&2" });
  expect(Buffer.from(encoded).toString()).toBe('{"metadata":{},"message":"echo \\u003e\\u00262"}');
});

test.each(["ports", "port"])(
  "a port-forward over numbered channels (?%s=) ends with the pod's connection, and reports a closed port",
  async (name) => {
    for (const { url, cert } of [direct, proxied]) {
      const readChannels = async (port: number) => {
        const at = `${url.replace("https", "wss")}/api/v1/namespaces/default/pods/p/portforward?${name}=${port}`;
        const socket = new WebSocket(at, {
          protocols: ["v4.channel.k8s.io"],
          tls: { ca: cert },
        } as unknown as string[]);
        socket.binaryType = "arraybuffer";
        const channels = ["", ""];
        socket.onmessage = ({ data }) => {
          const [channel, ...rest] = new Uint8Array(data as ArrayBuffer);
          channels[channel!] += Buffer.from(rest).toString("latin1");
        };
        await new Promise((resolve) => {
          socket.onclose = resolve;
        });
        return channels;
      };
      expect(await readChannels(82)).toEqual(["R\0bye", "R\0"]);
      const [data, error] = await readChannels(81);
      expect([data, error]).toEqual([
        "Q\0",
        expect.stringMatching(/^Q\0error forwarding port 81: .*connection refused$/),
      ]);
    }
  },
);

test("@kubernetes/client-node runs a command over its v4 or v5 channels", async () => {
  const { Exec, KubeConfig } = await import("@kubernetes/client-node");
  const { PassThrough } = await import("node:stream");
  const config = new KubeConfig();
  config.loadFromOptions({
    clusters: [{ name: "c", server: direct.url, skipTLSVerify: true }],
    users: [{ name: "u", token: "t" }],
    contexts: [{ name: "x", cluster: "c", user: "u" }],
    currentContext: "x",
  });
  const out = new PassThrough();
  const { promise, resolve } = Promise.withResolvers<object>();
  await new Exec(config).exec(
    "default",
    "p",
    "c",
    ["exit", "7"],
    out,
    new PassThrough(),
    null,
    false,
    resolve,
  );
  expect(exitCode((await promise) as Parameters<typeof exitCode>[0])).toBe(7);
  out.end();
  expect(await text(out)).toBe("to stdout\n");
});

test.each(["directly", "through the proxy"])(
  "the oldest protocol reports only failures, as text, %s",
  async (route) => {
    const { url } = route === "directly" ? direct : proxied;
    const messagesFor = async (code: number) => {
      const query = `command=exit&command=${code}&stdout=1&stderr=1`;
      const socket = new WebSocket(
        `${url.replace("https", "wss")}/api/v1/namespaces/default/pods/p/exec?${query}`,
        {
          protocols: ["channel.k8s.io"],
          tls: { rejectUnauthorized: false },
        } as never,
      );
      socket.binaryType = "arraybuffer";
      const channels = ["", "", "", ""];
      socket.addEventListener("message", ({ data }) => {
        const [channel = 0, ...rest] = new Uint8Array(data as ArrayBuffer);
        channels[channel] += Buffer.from(rest).toString();
      });
      await new Promise((resolve) => socket.addEventListener("close", resolve));
      return channels.slice(1);
    };
    expect(await messagesFor(0)).toEqual(["to stdout\n", "to stderr\n", ""]);
    expect(await messagesFor(3)).toEqual([
      "to stdout\n",
      "to stderr\n",
      "command terminated with non-zero exit code: command terminated with exit code 3",
    ]);
  },
);

describe("a WebSocket through the proxy", () => {
  const V4 = "v4.channel.k8s.io";
  const message = (channel: number, data: Uint8Array): Uint8Array =>
    Buffer.concat([Uint8Array.of(channel), data]);

  async function open(path: string, ...protocols: string[]) {
    const url = `${proxied.url}/api/v1/namespaces/default/pods/p/${path}`;
    const { head, channel } = await dialUpgrade({ url, method: "GET", tls: { ca: proxied.cert } }, [
      ["Upgrade", "websocket"],
      ["Sec-WebSocket-Version", "13"],
      ["Sec-WebSocket-Key", Buffer.alloc(16).toString("base64")],
      ...protocols.map((name) => ["Sec-WebSocket-Protocol", name] as const),
    ]);
    const socket = new WebSocketConnection("client", channel);
    const all: Buffer[] = [];
    const messages = new Promise<Buffer[]>((resolve) =>
      socket.start({
        message: (data) => void all.push(Buffer.from(data)),
        drain() {},
        closed: () => resolve(all),
      }),
    );
    return { socket, messages, protocol: head.headers["sec-websocket-protocol"] };
  }

  test("gets all output in messages of at most 32 KiB, and then the status", async () => {
    for (let round = 0; round < 5; round++) {
      const messages = await (
        await open("exec?command=burst&command=5000000&stdout=True&stdin=False", V4)
      ).messages;
      expect(messages.pop()!.subarray(0, 50).toString()).toBe(
        '\x03{"metadata":{},"status":"Success"}',
      );
      expect(messages.reduce((sum, { length }) => sum + length - 1, 0)).toBe(5_000_000);
      expect(Math.max(...messages.map(({ length }) => length))).toBeLessThanOrEqual(1 + 32 * 1024);
    }
  });

  test.each(["exec?command=count&stdin=1", "portforward?ports=83"])(
    "delivers input that is followed at once by a close: %s",
    async (path) => {
      received = Promise.withResolvers();
      const { socket } = await open(path, V4);
      socket.send(message(0, new Uint8Array(20e6)));
      for (let i = 0; i < 100; i++) socket.send(message(0, new Uint8Array(10_000)));
      socket.close();
      expect(await received.promise).toBe(21e6);
    },
  );

  test("needs no subprotocol for port-forward", async () => {
    const { messages, protocol } = await open("portforward?ports=82");
    expect([protocol, (await messages).map(String)]).toEqual([
      undefined,
      ["\0R\0", "\x01R\0", "\0bye"],
    ]);
  });

  test("prefers v5, ignores input on unused channels, and reads sizes in lower case", async () => {
    const { socket, messages, protocol } = await open(
      "exec?command=sizes&stdout=1&tty=1",
      V4,
      "v5.channel.k8s.io",
    );
    for (const channel of [0, 1, 2]) socket.send(message(channel, new Uint8Array(1e6)));
    socket.send(message(4, bytes('{"height":2,"width":1}')));
    expect([protocol, String((await messages)[1])]).toEqual(["v5.channel.k8s.io", "\x011x2\n"]);
  });
});

test("copy ends its destination when the source ends", async () => {
  const written: Uint8Array[] = [];
  let ended = false;
  const to = {
    readable: (async function* () {})(),
    write: (data: Uint8Array) => void written.push(data),
    end: () => (ended = true),
    reset() {},
  };
  await copy(
    (async function* () {
      yield bytes("a");
      yield bytes("b");
    })(),
    to as unknown as ByteStream,
  );
  expect([Buffer.concat(written).toString(), ended]).toEqual(["ab", true]);
});
