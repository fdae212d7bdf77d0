// Objects with the longest valid names work on a real node. src/testing/long-names.test.ts has the
// cases that need none.
//
// @long
// @reads src/proxy/rules src/kubelet/pod/config src/kubelet/volumes/ src/runtime/cni/ src/calico/cni/
import { expect, test } from "bun:test";
import { claimSpec, manifest } from "../../../src/library/testing/workloads.ts";
import { eventually } from "../../../src/testing/until.ts";
import { TestNetwork } from "../support/hosts.ts";
import { BOX } from "../support/images.ts";
import { Admin, buildBoxOn } from "../support/joined.ts";

const label = "a".repeat(63);
const name = "b".repeat(253);
const labels = { [`${name}/${label}`]: label };

const pod = {
  terminationGracePeriodSeconds: 0,
  subdomain: label,
  serviceAccountName: name,
  containers: [
    {
      name: label,
      image: BOX,
      imagePullPolicy: "Never",
      command: [
        "sh",
        "-c",
        `cp /config/${name} /data/index.html; echo serving; exec httpd -f -h /data`,
      ],
      ports: [{ containerPort: 80, hostPort: 8099 }],
      volumeMounts: [
        { name: label, mountPath: "/data", subPath: name },
        { name: "config", mountPath: "/config" },
      ],
    },
  ],
  volumes: [
    { name: label, persistentVolumeClaim: { claimName: name } },
    { name: "config", configMap: { name } },
  ],
};

test.each(["bridge", "calico"])(
  "a pod with the longest names serves, logs and is removed on %s",
  async (podNetwork) => {
    await using network = await TestNetwork.create();
    const host = await network.host("first");
    const admin = new Admin(host);
    await host.sh(`kubun up --name test --detach --network ${podNetwork} --pod-cidr 10.244.0.0/16,fd11:1111:2222:3300::/56 --service-cidr 10.96.0.0/16,fd96::/112
    kubectl create namespace ${label}
    kubectl config set-context --current --namespace ${label}
    kubectl create serviceaccount ${name}
    kubectl create configmap ${name} --from-literal ${name}=page`);
    await buildBoxOn(host);
    await admin.apply(
      manifest("v1/PersistentVolumeClaim", name, claimSpec),
      manifest("networking.k8s.io/v1/NetworkPolicy", name, {
        podSelector: { matchLabels: labels },
        ingress: [{ ports: [{ port: 80 }] }],
      }),
      manifest("v1/Service", label, {
        selector: labels,
        sessionAffinity: "ClientIP",
        ipFamilyPolicy: "RequireDualStack",
        ports: [{ name: label, port: 80 }],
      }),
      { ...manifest("v1/Pod", name, pod), metadata: { name, labels } },
    );
    await eventually(async () => expect(await admin.kubectl("logs", name)).toBe("serving"), {
      details: () => admin.kubectl("get", "events"),
    });
    const clusterIPv6 = await admin.kubectl(
      "get",
      "service",
      label,
      "-o=jsonpath={.spec.clusterIPs[1]}",
    );
    const hostIP = await admin.kubectl("get", "pod", name, "-o=jsonpath={.status.hostIP}");
    for (const address of [label, `[${clusterIPv6}]`, `${hostIP}:8099`])
      await eventually(async () =>
        expect(
          await admin.kubectl(
            "exec",
            name,
            "--",
            "timeout",
            "3",
            "wget",
            "-qO-",
            `http://${address}/`,
          ),
        ).toBe("page"),
      );
    await eventually(() => host.sh("kubun status --name test"));
    await admin.kubectl("delete", "namespace", label, "--timeout=90s");
  },
  300_000,
);
