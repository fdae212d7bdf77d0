// Tests logs, exec, port-forward and proxies from kubectl through the API server to a fake kubelet.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { createServer, type Server } from "node:https";
import { type AddressInfo, connect } from "node:net";
import {
  acceptExec,
  acceptPortForward,
  execStreams,
  exitStatus,
  queryOf,
  rejectUpgrade,
} from "../../rpc/remotecommand/mod.ts";
import { startApiServer, type TestApiServer } from "../../testing/api-server.ts";
import { lacks } from "../../testing/needs.ts";

const LINK = '<a href="/x">x</a>';

/** Reports the length of a request body, or sends a greeting if there is none. */
async function echoed(request: Request): Promise<Response> {
  const { pathname } = new URL(request.url);
  if (pathname === "/packed")
    return new Response(Bun.gzipSync(LINK), {
      headers: { "content-type": "text/html", "content-encoding": "gzip" },
    });
  if (pathname === "/html") return new Response(LINK, { headers: { "content-type": "text/html" } });
  if (pathname === "/long")
    return new Response(LINK.repeat(200_000), { headers: { "content-type": "text/html" } });
  if (pathname === "/moved")
    return new Response(null, { status: 302, headers: { location: "/there" } });
  if (pathname !== "/count") return new Response(`hello from ${pathname}`);
  let count = 0;
  for await (const chunk of request.body ?? []) count += chunk.length;
  return new Response(`${count} ${request.headers.get("content-length") ?? "chunked"}`);
}

describe.skipIf(lacks("kubectl"))("streams to a kubelet", () => {
  let s: TestApiServer;
  let kubelet: Server;
  let echo: Bun.Server<string>;
  const seen: string[] = [];

  beforeAll(async () => {
    s = await startApiServer({ isProxyableIp: () => true });
    const serving = s.pki.leaf({
      name: "kubelet",
      commonName: "system:node:n",
      hosts: ["127.0.0.1"],
    });
    kubelet = createServer({ ...serving }, (req, res) => {
      seen.push(req.url ?? "");
      if (req.url?.startsWith("/containerLogs/default/p/c")) {
        res.write("first\n");
        if (!req.url.includes("follow")) return res.end("second\n");
        setTimeout(() => res.end("later\n"), 50);
        return;
      }
      res.end(`you asked for ${req.url}`);
    });
    kubelet.on("upgrade", async (request, socket, head) => {
      seen.push(request.url ?? "");
      const upgrade = { request, socket, head };
      if (request.url?.includes("command=ended"))
        return rejectUpgrade(
          upgrade,
          500,
          'rpc error: code = Unknown desc = container not found ("c")',
        );
      if (request.url?.startsWith("/portForward/")) {
        await acceptPortForward(upgrade, async (port, stream) => {
          const target = connect(port, "127.0.0.1");
          target.on("data", (d: Buffer) => void stream.write(new Uint8Array(d)));
          for await (const chunk of stream.readable) target.write(chunk);
          target.end();
          await new Promise((resolve) => target.once("close", resolve));
          stream.end();
        });
        return;
      }
      const session = await acceptExec(upgrade, execStreams(queryOf(upgrade)));
      if (!session) return;
      for await (const chunk of session.stdin ?? [])
        await session.stdout?.write(Buffer.concat([Buffer.from("got "), chunk]));
      await session.stderr?.write(
        Buffer.from(`ran ${queryOf(upgrade).getAll("command").join(" ")}\n`),
      );
      session.finish(exitStatus(7));
    });
    await new Promise<void>((resolve) => kubelet.listen(0, "127.0.0.1", resolve));
    echo = Bun.serve<string>({
      port: 0,
      hostname: "127.0.0.1",
      maxRequestBodySize: 2 ** 30,
      fetch(request, server) {
        const { pathname, search } = new URL(request.url);
        const data = `${pathname}${search} ${request.headers.get("impersonate-user")}`;
        return server.upgrade(request, { data }) ? undefined : echoed(request);
      },
      websocket: { message: (socket, text) => void socket.send(`${text} ${socket.data}`) },
    });
    const { port } = kubelet.address() as AddressInfo;
    const create = (o: object) => s.kubectl(["create", "-f", "-"], { stdin: JSON.stringify(o) });
    await create({ apiVersion: "v1", kind: "Node", metadata: { name: "n" } });
    const status = {
      addresses: [{ type: "InternalIP", address: "127.0.0.1" }],
      daemonEndpoints: { kubeletEndpoint: { Port: port } },
    };
    await s.kubectl([
      "patch",
      "node",
      "n",
      "--subresource=status",
      "--type=merge",
      "-p",
      JSON.stringify({ status }),
    ]);
    await s.kubectl(["create", "serviceaccount", "default"]);
    const containers = [{ name: "c", image: "x", ports: [{ containerPort: echo.port }] }];
    await create({
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name: "p" },
      spec: { nodeName: "n", containers },
    });
    const running = { phase: "Running", podIP: "127.0.0.1", podIPs: [{ ip: "127.0.0.1" }] };
    await s.kubectl([
      "patch",
      "pod",
      "p",
      "--subresource=status",
      "--type=merge",
      "-p",
      JSON.stringify({ status: running }),
    ]);
  });
  afterAll(async () => {
    kubelet?.close();
    kubelet?.closeAllConnections();
    await echo?.stop(true);
    await s?.[Symbol.asyncDispose]();
  });

  test("kubectl logs, whole and followed", async () => {
    expect(await s.kubectl(["logs", "p", "--tail=5"])).toBe("first\nsecond\n");
    expect(seen.at(-1)).toBe("/containerLogs/default/p/c?tailLines=5");
    expect(await s.kubectl(["logs", "-f", "p"])).toBe("first\nlater\n");
    expect(await s.kubectl(["logs", "p", "-c", "other"], { fails: true })).toContain(
      "container other is not valid for pod p",
    );
  });

  for (const websocket of ["true", "false"])
    test(`kubectl exec by ${websocket === "true" ? "WebSocket" : "SPDY"} carries input, output and the exit code`, async () => {
      const child = Bun.spawn(["kubectl", "exec", "-i", "p", "--", "echo", "a b"], {
        env: {
          ...process.env,
          KUBECONFIG: s.kubeconfig,
          KUBECTL_REMOTE_COMMAND_WEBSOCKETS: websocket,
        },
        stdin: Buffer.from("typed\n"),
        stdout: "pipe",
        stderr: "pipe",
      });
      const [out, err, code] = await Promise.all([
        new Response(child.stdout).text(),
        new Response(child.stderr).text(),
        child.exited,
      ]);
      expect(out).toBe("got typed\n");
      expect(err).toContain("ran echo a b\n");
      expect(code).toBe(7);
    });

  for (const websocket of ["true", "false"])
    test(`a kubelet's refusal of an exec by ${websocket === "true" ? "WebSocket" : "SPDY"} reaches the client`, async () => {
      const child = Bun.spawn(["kubectl", "exec", "p", "--", "ended"], {
        env: {
          ...process.env,
          KUBECONFIG: s.kubeconfig,
          KUBECTL_REMOTE_COMMAND_WEBSOCKETS: websocket,
        },
        stdout: "pipe",
        stderr: "pipe",
      });
      const [err, code] = await Promise.all([new Response(child.stderr).text(), child.exited]);
      expect([err.trim().split(": ").at(-1), code]).toEqual(['container not found ("c")', 1]);
    });

  for (const websocket of ["true", "false"])
    test(`kubectl port-forward by ${websocket === "true" ? "WebSocket" : "SPDY"} reaches the port`, async () => {
      const child = Bun.spawn(["kubectl", "port-forward", "pod/p", `:${echo.port}`], {
        env: {
          ...process.env,
          KUBECONFIG: s.kubeconfig,
          KUBECTL_PORT_FORWARD_WEBSOCKETS: websocket,
        },
        stdout: "pipe",
        stderr: "pipe",
      });
      try {
        // Read to the end, because kubectl exits when its output is not consumed.
        const reader = child.stdout.getReader();
        let text = "";
        while (!/127\.0\.0\.1:(\d+)/.test(text))
          text += Buffer.from((await reader.read()).value!).toString();
        const port = /127\.0\.0\.1:(\d+)/.exec(text)![1];
        for (let i = 0; i < 3; i++)
          expect(await (await fetch(`http://127.0.0.1:${port}/x${i}`)).text()).toBe(
            `hello from /x${i}`,
          );
      } finally {
        child.kill();
        await child.exited;
      }
    });

  test("proxies reach the kubelet and the pod", async () => {
    expect(await s.kubectl(["get", "--raw", "/api/v1/nodes/n/proxy/stats/summary?only=cpu"])).toBe(
      "you asked for /stats/summary?only=cpu",
    );
    expect(
      await s.kubectl([
        "get",
        "--raw",
        `/api/v1/namespaces/default/pods/p:${echo.port}/proxy/page`,
      ]),
    ).toBe("hello from /page");
  });

  test("a proxy rewrites links to itself, and redirects to add the trailing slash", async () => {
    const { cert, key } = s.admin;
    const ask = (path: string, method = "GET") =>
      fetch(`${s.server}${path}`, { method, redirect: "manual", tls: { ca: s.ca, cert, key } });
    const proxy = `/api/v1/namespaces/default/pods/p:${echo.port}/proxy`;
    const slash = await ask(`${proxy}?a=b`);
    expect([slash.status, slash.headers.get("location")]).toEqual([301, `${proxy}/?a=b`]);
    expect(await (await ask(`${proxy}/html`)).text()).toBe(`<a href="${proxy}/x">x</a>`);
    expect((await (await ask(`${proxy}/long`)).text()) === LINK.repeat(200_000)).toBe(true);
    expect(await (await ask(`${proxy}/packed`)).text()).toBe(`<a href="${proxy}/x">x</a>`);
    expect((await ask(`${proxy}/moved`)).headers.get("location")).toBe(`${proxy}/there`);
    expect((await ask(`${proxy}/page`, "OPTIONS")).status).toBe(200);
    expect(await (await ask(`/api/v1/nodes/n:${echo.port}/proxy/page`)).text()).toBe(
      "hello from /page",
    );
    expect(
      await (
        await ask(`/api/v1/nodes/n:${(kubelet.address() as AddressInfo).port}/proxy/logs/`)
      ).text(),
    ).toBe("you asked for /logs/");
  });

  test("the proxies of pods and nodes carry WebSockets, without the client's credentials", async () => {
    const talk = (target: string, user: string, group: string) =>
      new Promise<string>((resolve) => {
        const options = {
          tls: { ca: s.ca, ...s.admin },
          headers: { "impersonate-user": user, "impersonate-group": group },
        };
        const socket = new WebSocket(
          `${s.server.replace("https", "wss")}/api/v1/${target}/proxy/chat?room=1`,
          options as never,
        );
        socket.onopen = () => socket.send("hi");
        socket.onerror = () => resolve("refused");
        socket.onmessage = ({ data }) => {
          socket.close();
          resolve(String(data));
        };
      });
    for (const target of ["namespaces/default/pods/p", `nodes/n:${echo.port}`]) {
      expect(await talk(target, "root", "system:masters")).toBe("hi /chat?room=1 null");
      expect(await talk(target, "jane", "people")).toBe("refused");
    }
  });

  test("logs and watches come as messages of a WebSocket too", async () => {
    const { cert, key } = s.admin;
    const read = async (path: string, count: number, protocol?: string) => {
      const socket = new WebSocket(`${s.server.replace("https", "wss")}${path}`, {
        tls: { ca: s.ca, cert, key },
        protocol,
      } as never);
      socket.binaryType = "arraybuffer";
      const found: unknown[] = [];
      await new Promise<void>((resolve, reject) => {
        socket.onmessage = ({ data }) => {
          found.push(typeof data === "string" ? data : Buffer.from(data as ArrayBuffer).toString());
          if (found.length === count) resolve();
        };
        socket.onerror = () => reject(new Error("no WebSocket"));
        socket.onclose = () => resolve();
      });
      socket.close();
      return found;
    };
    expect((await read("/api/v1/namespaces/default/pods/p/log", 9)).join("")).toBe(
      "first\nsecond\n",
    );
    expect(
      (await read("/api/v1/namespaces/default/pods/p/log", 9, "base64.binary.k8s.io"))
        .map((m) => atob(String(m)))
        .join(""),
    ).toBe("first\nsecond\n");
    const [event] = await read("/api/v1/namespaces/default/pods?watch=true", 1);
    expect(JSON.parse(String(event))).toMatchObject({
      type: "ADDED",
      object: { metadata: { name: "p" } },
    });
  });

  test("a proxy passes bodies of any length on", async () => {
    const { cert, key } = s.admin;
    const post = async (bytes: number) => {
      const response = await fetch(
        `${s.server}/api/v1/namespaces/default/pods/p:${echo.port}/proxy/count`,
        {
          method: "POST",
          body: new Uint8Array(bytes),
          tls: { ca: s.ca, cert, key },
        },
      );
      return response.text();
    };
    expect(await post(1000)).toBe("1000 1000");
    expect(await post(70 << 20)).toStartWith(`${70 << 20} `);
  });

  test("a stream that the user may not open is refused before anything happens", async () => {
    const before = seen.length;
    const jane = await s.kubeconfigFor("jane");
    expect(
      await s.kubectl(["exec", "p", "--", "true"], { kubeconfig: jane, fails: true }),
    ).toContain("Forbidden");
    expect(seen.length).toBe(before);
  });
});
