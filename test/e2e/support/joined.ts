// A cluster of test hosts, formed as a user does it: by the lines that kubun prints.
import { copyFileSync, mkdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { until } from "./cluster.ts";
import type { TestHost } from "./hosts.ts";
import { BOX } from "./images.ts";

/** Builds an image of busybox into the runtime of the host's node. */
export async function buildBoxOn(host: TestHost): Promise<void> {
  const bin = join(host.dir, "box/bin");
  mkdirSync(bin, { recursive: true });
  copyFileSync(Bun.which("busybox")!, join(bin, "busybox"));
  for (const applet of [
    "sh",
    "wget",
    "httpd",
    "hostname",
    "cat",
    "echo",
    "mkdir",
    "dd",
    "wc",
    "sleep",
    "timeout",
  ])
    symlinkSync("busybox", join(bin, applet));
  await host.sh(`kubun image build ${host.dir}/box -t ${BOX}`);
}

/** A pod on that node which serves its name at /, and a megabyte at /large, on port 8080. */
export const webPod = (name: string, nodeName: string, spec: object = {}): object => ({
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name, labels: { app: name } },
  spec: {
    nodeSelector: { "kubernetes.io/hostname": nodeName },
    terminationGracePeriodSeconds: 0,
    containers: [
      {
        name: "box",
        image: BOX,
        imagePullPolicy: "Never",
        command: [
          "sh",
          "-c",
          `mkdir /www; echo ${name} >/www/index.html; dd if=/dev/zero of=/www/large bs=1000 count=1000 2>/dev/null; echo serving; exec httpd -f -p 8080 -h /www`,
        ],
        volumeMounts: "volumes" in spec ? [{ name: "data", mountPath: "/data" }] : [],
      },
    ],
    ...spec,
  },
});

/** kubectl on the host where `kubun up --name` ran. */
export class Admin {
  readonly host: TestHost;

  constructor(host: TestHost) {
    this.host = host;
  }

  async kubectl(...args: string[]): Promise<string> {
    return (await this.host.ok(["kubectl", ...args])).trim();
  }

  async apply(...items: object[]): Promise<void> {
    await this.host.ok(["kubectl", "apply", "-f", "-"], {
      stdin: JSON.stringify({ apiVersion: "v1", kind: "List", items }),
    });
  }

  async untilPodsReady(): Promise<void> {
    await this.kubectl("wait", "--for=condition=Ready", "pod", "--all", "--timeout=100s").catch(
      async (error: Error) => {
        throw new Error(`${error.message}\n${await this.kubectl("get", "events")}`);
      },
    );
  }

  /** The line for another machine, with --detach. */
  async joinLine(flags = ""): Promise<string> {
    return `${(await this.host.sh(`kubun token create ${flags}`)).trim()} --detach`;
  }

  /** What a pod gets from these URLs, once it gets an answer from each. */
  async fetchFrom(pod: string, ...urls: string[]): Promise<string[]> {
    const script = urls.map((url) => `timeout 3 wget -qO- '${url}'`).join(" && ");
    return (
      await until(`${pod} to reach ${urls}`, () =>
        this.kubectl("exec", pod, "--", "sh", "-c", script),
      )
    ).split("\n");
  }
}
