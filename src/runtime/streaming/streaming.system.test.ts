// Exec, attach and port-forward through the streaming server, over SPDY.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { copyBytes } from "../../platform/bytes.ts";
import {
  dialExec,
  dialPortForward,
  type ExecStreams,
  exitCode,
  UpgradeRefused,
} from "../../rpc/remotecommand/mod.ts";
import { containers, lacks } from "../../testing/needs.ts";
import { until } from "../../testing/until.ts";
import { TestHost } from "../testing/host.ts";
import { logOf, runPod, startContainer, waitForExit } from "../testing/pods.ts";

const utf8 = new TextEncoder();
async function all(stream: AsyncIterable<Uint8Array> | undefined): Promise<string> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of stream ?? []) chunks.push(copyBytes(chunk));
  return Buffer.concat(chunks).toString();
}
const streams = (names: string, tty = false): ExecStreams => ({
  stdin: names.includes("i"),
  stdout: names.includes("o"),
  stderr: names.includes("e"),
  tty,
});

describe.skipIf(lacks(...containers))("streaming", () => {
  let host: TestHost;
  let pod: Awaited<ReturnType<typeof runPod>>;
  let containerId: string;
  beforeAll(async () => {
    host = await new TestHost().up();
    await host.busybox();
    pod = await runPod(host);
    containerId = await startContainer(host, pod, "sleep 1000");
  });
  afterAll(async () => {
    await host?.[Symbol.asyncDispose]();
  });

  const exec = async (cmd: string[], wanted: ExecStreams) => {
    const { url } = await host.runtime.exec({ containerId, cmd, ...wanted });
    return await dialExec({ url }, wanted);
  };

  test("exec carries input, both outputs and the exit code", async () => {
    const command = await exec(["sh", "-c", "cat; echo problem >&2; exit 4"], streams("ioe"));
    command.stdin!.write(utf8.encode("from the client\n"));
    command.stdin!.end();
    const [out, err, status] = await Promise.all([
      all(command.stdout),
      all(command.stderr),
      command.status,
    ]);
    expect([out, err, exitCode(status)]).toEqual(["from the client\n", "problem\n", 4]);
  });

  test.each([
    ["stderr in place of the TTY's resize stream", streams("o", true), streams("oe")],
    ["a resize stream in place of stderr", streams("oe"), streams("o", true)],
    ["a stderr that it did not request", streams("o"), streams("oe")],
    ["a stdin that it did not request", streams("o"), streams("io")],
  ])("exec serves a client that opens %s", async (_, requested, opened) => {
    const cmd = ["sh", "-c", "printf hello; exit 4"];
    const { url } = await host.runtime.exec({ containerId, cmd, ...requested });
    const command = await dialExec({ url }, opened);
    expect(await all(command.stdout)).toBe("hello");
    expect(await all(command.stderr)).toBe("");
    expect(exitCode(await command.status)).toBe(4);
  });

  test("megabytes go through exec both ways unchanged", async () => {
    const command = await exec(["cat"], streams("io"));
    const data = Buffer.alloc(3 << 20, "0123456789abcdef");
    const feed = (async () => {
      for (let at = 0; at < data.length; at += 60_000)
        await command.stdin!.write(data.subarray(at, at + 60_000));
      command.stdin!.end();
    })();
    const out = await all(command.stdout);
    await feed;
    expect(out.length).toBe(data.length);
    expect(Bun.hash(out)).toBe(Bun.hash(data.toString()));
    expect(exitCode(await command.status)).toBe(0);
  });

  test("exec with a TTY has the client's size and takes input", async () => {
    const command = await exec(["sh"], streams("io", true));
    command.resize({ width: 123, height: 45 });
    let text = "";
    const reading = (async () => {
      for await (const chunk of command.stdout!) text += Buffer.from(chunk).toString();
    })();
    await until("the terminal's size", async () => {
      command.stdin!.write(utf8.encode("stty size\n"));
      return text.includes("45 123");
    });
    command.stdin!.write(utf8.encode("tty; exit 3\n"));
    expect(exitCode(await command.status)).toBe(3);
    await reading;
    expect(text).toContain("/dev/pts/");
  });

  test("a command without a terminal continues when its client disconnects, even if the client had blocked it", async () => {
    const flood = "head -c 30000000 /dev/zero";
    const command = await exec(
      ["sh", "-c", `touch /begun; ${flood} && cat && ${flood} >&2 && touch /finished`],
      streams("ioe"),
    );
    const has = async (file: string) =>
      (await host.runtime.execSync({ containerId, cmd: ["ls", file] })).exitCode === 0;
    await until("the command to start", () => has("/begun"));
    command.close();
    expect(await until("the command to finish", () => has("/finished"))).toBe(true);
  });

  test("a command with a terminal ends when its client disconnects", async () => {
    const command = await exec(["sleep", "777"], streams("io", true));
    const running = async () => {
      const { stdout } = await host.runtime.execSync({ containerId, cmd: ["ps"], timeout: 60n });
      return new TextDecoder().decode(stdout).includes("sleep 777");
    };
    await until("the command to start", async () => await running());
    command.close();
    await until("the command to be killed", async () => !(await running()));
  });

  test("a missing command is reported on the error stream", async () => {
    const command = await exec(["/absent"], streams("oe"));
    const { message } = await command.status;
    expect(message).toContain('exec: "/absent"');
  });

  test("attach carries the container's own streams until it ends", async () => {
    const id = await startContainer(
      host,
      pod,
      'while read line; do echo "got $line"; [ $line = err ] && echo oops >&2; done; echo over; exit 5',
      {
        stdin: true,
        stdinOnce: true,
      } as never,
    );
    const wanted = streams("ioe");
    const { url } = await host.runtime.attach({ containerId: id, ...wanted });
    const session = await dialExec({ url }, wanted);
    session.stdin!.write(utf8.encode("one\nerr\n"));
    session.stdin!.end();
    const [out, err, status] = await Promise.all([
      all(session.stdout),
      all(session.stderr),
      session.status,
    ]);
    expect([out, err, exitCode(status)]).toEqual(["got one\ngot err\nover\n", "oops\n", 0]);
    expect((await waitForExit(host, id)).exitCode).toBe(5);
    // The order of lines between stdout and stderr is undefined.
    expect((await logOf(host, id)).split("\n").sort()).toEqual([
      "got err",
      "got one",
      "oops",
      "over",
    ]);
  });

  test("a client detaches at the end of its input, and the container's stdin stays open", async () => {
    const id = await startContainer(
      host,
      pod,
      'while read line; do echo "got $line"; done; echo over',
      { stdin: true } as never,
    );
    const wanted = streams("ioe");
    for (const line of ["one", "two"]) {
      const session = await dialExec(
        { url: (await host.runtime.attach({ containerId: id, ...wanted })).url },
        wanted,
      );
      session.stdin!.write(utf8.encode(`${line}\n`));
      session.stdin!.end();
      expect(exitCode(await session.status)).toBe(0);
    }
    await until("both lines in the log", async () =>
      (await logOf(host, id)).includes("got one\ngot two"),
    );
    expect(await logOf(host, id)).not.toContain("over");
    await host.runtime.stopContainer({ containerId: id, timeout: 0n });
  });

  test("attach to a terminal sees what is typed, and its size", async () => {
    const size = "until stty size | grep '33 99'; do sleep 0.02; done";
    const id = await startContainer(host, pod, `read x; ${size}; echo "<$x>"`, {
      stdin: true,
      tty: true,
    } as never);
    const wanted = streams("io", true);
    const { url } = await host.runtime.attach({ containerId: id, ...wanted });
    const session = await dialExec({ url }, wanted);
    session.resize({ width: 99, height: 33 });
    session.stdin!.write(utf8.encode("hi\n"));
    const text = await all(session.stdout);
    expect(text).toContain("33 99");
    expect(text).toContain("<hi>");
    await waitForExit(host, id);
  });

  test("a failed terminal resize does not end the session", async () => {
    const id = await startContainer(host, pod, 'read x; echo "<$x>"', {
      stdin: true,
      tty: true,
    } as never);
    const wanted = streams("io", true);
    const { url } = await host.runtime.attach({ containerId: id, ...wanted });
    const control = join(host.options.root, "containers", id, "ctl");
    rmSync(control);
    mkdirSync(control);
    const session = await dialExec({ url }, wanted);
    session.resize({ width: 99, height: 33 });
    session.stdin!.write(utf8.encode("hi\n"));
    expect(await all(session.stdout)).toContain("<hi>");
    await waitForExit(host, id);
  });

  test("port-forward reaches a listener on the pod's loopback, and says when there is none", async () => {
    const server = join(host.dir, "server");
    mkdirSync(server);
    writeFileSync(
      join(server, "main.ts"),
      'Bun.listen({ hostname: "127.0.0.1", port: 7070, socket: { data(s, d) { s.write("echo " + d); s.end(); } } }); console.log("up");',
    );
    const id = await startContainer(host, pod, "", {
      image: { image: "kubun.dev/bun" },
      command: [],
      args: ["/app/main.ts"],
      mounts: [{ containerPath: "/app", hostPath: server, readonly: true }],
    } as never);
    await until("the container to start", async () => (await logOf(host, id)).includes("up"));
    const { url } = await host.runtime.portForward({ podSandboxId: pod.id, port: [7070] });
    const forward = await dialPortForward({ url });
    const connection = await forward.connect(7070);
    connection.write(utf8.encode("hello"));
    expect(await all(connection.readable)).toBe("echo hello");
    connection.end();
    expect(await connection.error).toBe("");
    const leftOpen = await forward.connect(7070);
    leftOpen.write(utf8.encode("again"));
    expect(await all(leftOpen.readable)).toBe("echo again");
    expect(await leftOpen.error).toBe("");
    const closed = await forward.connect(7071);
    expect(await closed.error).toContain("failed to connect to localhost:7071");
    forward.close();
    await host.runtime.stopContainer({ containerId: id, timeout: 0n });
  });

  test("a streaming URL works only once", async () => {
    const wanted = streams("o");
    const { url } = await host.runtime.exec({ containerId, cmd: ["echo"], ...wanted });
    await (await dialExec({ url }, wanted)).status;
    await expect(dialExec({ url }, wanted)).rejects.toBeInstanceOf(UpgradeRefused);
  });
});
