// Objects with the longest valid names work in every component: no name that is derived from them
// exceeds its own limit, or is cut where that makes it invalid.
import { expect, test } from "bun:test";
import { basename } from "node:path";
import { Rcode, RecordType } from "../dns/wire.ts";
import { Zone } from "../dns/zone.ts";
import { podLogDirectory } from "../kubelet/pod/config.ts";
import { Cluster } from "../library/mod.ts";
import { claimSpec, manifest, podSpec, workload } from "../library/testing/workloads.ts";
import { Maglev } from "../network/maglev/maglev.ts";
import { podHostname } from "../pod/hostname.ts";
import { makePod } from "../pod/testing.ts";
import { localPathVolumes } from "../provisioner/volume-types.ts";
import { serviceFragment } from "../proxy/rules.ts";
import { servicePorts } from "../proxy/service-ports.ts";
import { service, slice } from "../proxy/testing.ts";
import { seeded } from "./seed.ts";

const random = seeded();
const letter = (): string => String.fromCharCode(97 + Math.floor(random() * 26));
const label = (length = 63): string => Array.from({ length }, letter).join("");

/** Every other character is a dot, so that one of the two parities has a dot at any cut. */
const subdomain = (parity: number, length = 253): string =>
  Array.from({ length }, (_, i) =>
    i % 2 === parity && i > 0 && i < length - 1 ? "." : letter(),
  ).join("");

test("kube-proxy's chains and sets have distinct names of at most 255 bytes (kubernetes#139516)", () => {
  const ports = [{ name: label(), port: 65_535, protocol: "SCTP" as const }];
  const sticky = service(label(), { clusterIP: "fd00::1", sessionAffinity: "ClientIP", ports });
  sticky.metadata.namespace = label();
  const backends = [1, 2].map((i) => ({ ip: `fd00:1111:2222:3333:4444:5555:6666:777${i}` }));
  const { chains, sets } = serviceFragment(
    servicePorts(sticky, [slice("s", backends, ports)], { node: "n1" }, "IPv6"),
    { family: "IPv6", hasPodCidrs: false, maglev: new Maglev() },
  );
  expect([chains!.size, sets!.size]).toEqual([3, 2]);
  expect([...chains!.keys(), ...sets!.keys()].filter((name) => name.length > 255)).toEqual([]);
});

test.each([0, 1])("the kubelet gives a pod a valid log directory and hostname (%d)", (parity) => {
  const uid = crypto.randomUUID();
  const pod = makePod({}, { name: subdomain(parity), namespace: label(), uid });
  const directory = basename(podLogDirectory("/logs", pod));
  expect(directory.length).toBeLessThanOrEqual(255);
  expect(directory).toEndWith(`_${uid}`);
  expect(podHostname(pod, "cluster.local").hostname).toMatch(/^.{0,62}[a-z]$/);
});

test.each([
  [63, Rcode.NOERROR],
  [253, Rcode.SERVFAIL],
])("an ExternalName with a label of %d characters gets the response code %d", (length, rcode) => {
  const zone = new Zone({ domain: "cluster.local", ttl: 5, pods: "disabled" });
  zone.setService(
    "default/far",
    service("far", { type: "ExternalName", externalName: label(length) }),
    [],
  );
  expect(zone.lookup("far.default.svc.cluster.local", RecordType.A).rcode).toBe(rcode);
});

test("the provisioner gives a PVC a valid directory", () => {
  const claim = { namespace: label(), name: subdomain(0) };
  expect(localPathVolumes.directoryName("pvc-1", claim)).toMatch(/^pvc-1_.{249}$/);
});

test("DNS has the SRV record of a Service", () => {
  const metadata = { name: label(), namespace: label() };
  const port = { name: label(62), port: 80 };
  const zone = new Zone({ domain: "cluster.local", ttl: 5, pods: "disabled" });
  zone.setService(
    `${metadata.namespace}/${metadata.name}`,
    { metadata, spec: { clusterIP: "10.96.0.1", ports: [port] } },
    [],
  );
  const target = `${metadata.name}.${metadata.namespace}.svc.cluster.local`;
  expect(zone.lookup(`_${port.name}._tcp.${target}`, RecordType.SRV).answers).toMatchObject([
    { data: { target } },
  ]);
});

test.each([0, 1])(
  "every workload gets its pods, claims, endpoints and events (%d)",
  async (parity) => {
    await using cluster = await Cluster.start({
      nodes: 1,
      simulated: true,
      strict: true,
      kubernetesVersion: "1.37",
    });
    const namespace = label();
    const name = subdomain(parity);
    const kinds = ["Deployment", "ReplicaSet", "DaemonSet", "ReplicationController"];
    const jobTemplate = {
      spec: {
        template: {
          metadata: { labels: { app: "cronjob" } },
          spec: podSpec({ restartPolicy: "Never" }),
        },
      },
    };
    const limits = { "example.com/device": "1" };
    await cluster.apply(
      [
        manifest("v1/Namespace", namespace, {}),
        ...kinds.map((kind) => workload(kind, name)),
        // As upstream, this one gets no pods, because their labels would be too long.
        workload("StatefulSet", label()),
        workload("StatefulSet", label(52), {
          volumeClaimTemplates: [{ metadata: { name: label() }, spec: claimSpec }],
        }),
        workload("Job", subdomain(parity, 63)),
        workload("Job", label(61), { completionMode: "Indexed", completions: 1 }),
        manifest("batch/v1/CronJob", subdomain(parity, 52), {
          schedule: "* * * * *",
          successfulJobsHistoryLimit: 1,
          jobTemplate,
        }),
        manifest("v1/Service", label(), {
          selector: { app: "replicaset" },
          ports: [{ name: label(), port: 80 }],
        }),
        manifest("v1/PersistentVolumeClaim", name, claimSpec),
        manifest("resource.k8s.io/v1/DeviceClass", name, {
          extendedResourceName: "example.com/device",
        }),
        manifest("resource.k8s.io/v1/ResourceSlice", name, {
          driver: label(),
          allNodes: true,
          pool: { name, generation: 1, resourceSliceCount: 1 },
          devices: [{ name: label() }, { name: label() }],
        }),
        manifest("resource.k8s.io/v1/ResourceClaimTemplate", name, {
          spec: { devices: { requests: [{ name: label(), exactly: { deviceClassName: name } }] } },
        }),
      ],
      namespace,
    );
    await cluster.waitFor("v1/ServiceAccount", "default", () => true, { namespace });
    await cluster.apply(
      manifest("v1/Pod", name, {
        containers: [{ name: label(), image: "app:1", resources: { limits } }],
        volumes: [{ name: label(), persistentVolumeClaim: { claimName: name } }],
        resourceClaims: [{ name: label(), resourceClaimTemplateName: name }],
      }),
      namespace,
    );
    await cluster.waitFor("v1/Pod", name, "Ready", { namespace });
    await cluster.clock.advance(65_000);
    const { items: pods } = await cluster.in("v1/Pod", namespace).list();
    const apps = pods.filter((pod) => pod.spec.nodeName).map((pod) => pod.metadata.labels?.app);
    for (const kind of [...kinds, "StatefulSet", "CronJob"])
      expect(apps).toContain(kind.toLowerCase());
    expect(apps.filter((app) => app === "job")).toHaveLength(2);
    const { items: slices } = await cluster
      .in("discovery.k8s.io/v1/EndpointSlice", namespace)
      .list();
    expect(slices.flatMap(({ endpoints }) => endpoints ?? [])).toHaveLength(1);
    const { items: events } = await cluster
      .in("v1/Event", namespace)
      .list({ fieldSelector: `involvedObject.name=${name}` });
    expect(events.map(({ reason }) => reason)).toEqual(
      expect.arrayContaining(["Scheduled", "ScalingReplicaSet", "SuccessfulCreate"]),
    );
  },
);
