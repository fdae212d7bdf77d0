import { SCOPE } from "../scenario.ts";
import { HOLD, release } from "./objects.ts";
import type { Script } from "./script.ts";
import type { Suite } from "./suite.ts";
import type { View } from "./view.ts";

const MIRRORING = "endpointslice-mirroring-controller";
const SERVICE_CIDRS = "service-cidr-controller";
const SLICE = "discovery.k8s.io/v1/EndpointSlice";
const ENDPOINTS = "v1/Endpoints";
const CIDR = "networking.k8s.io/v1/ServiceCIDR";
const ADDRESS = "networking.k8s.io/v1/IPAddress";
const DELETION_GRACE_PERIOD = 10_000;

const slices = (count: number) => (view: View) => view.all(SLICE).length === count;
const http = { name: "http", port: 80, appProtocol: "http" };
const dns = { name: "dns", port: 53, protocol: "UDP" };
const at = (...ips: string[]): object[] => ips.map((ip) => ({ ip }));

async function mirror(t: Script, endpoints: object = {}, count = 1): Promise<void> {
  await t.create("v1/Service", "db", {
    spec: { clusterIP: "None", ipFamilyPolicy: "SingleStack" },
  });
  await t.create(ENDPOINTS, "db", {
    subsets: [{ addresses: at("192.0.2.1"), ports: [http] }],
    ...endpoints,
  });
  await t.compare("it is mirrored", slices(count));
}

const readyIs = (status: string) => (view: View) =>
  view.get(CIDR, SCOPE)?.status?.conditions?.[0]?.status === status;
const isGone = (view: View): boolean => !view.get(CIDR, SCOPE);

async function addCidr(t: Script, cidr: string): Promise<void> {
  await t.create(CIDR, SCOPE, { spec: { cidrs: [cidr] } });
  await t.compare("it is ready", readyIs("True"));
}

export const services: Suite = {
  name: "services",
  controllers: [MIRRORING, SERVICE_CIDRS],
  kinds: [SLICE, CIDR],
  flags: ["--mirroring-max-endpoints-per-subset=3"],
  scripts: {
    async "subsets overlap"(t) {
      const named = { ip: "192.0.2.2", hostname: "h", nodeName: "n", targetRef: { name: "p" } };
      const subsets = [
        { addresses: at("192.0.2.1", "2001:db8::1"), notReadyAddresses: [named], ports: [http] },
        { addresses: at("192.0.2.1"), ports: [dns] },
        { addresses: at("192.0.2.9") },
      ];
      const annotations = { a: "b", "kubectl.kubernetes.io/last-applied-configuration": "{}" };
      await mirror(t, { metadata: { labels: { c: "d" }, annotations }, subsets }, 4);
      await t.patch(ENDPOINTS, "db", { subsets: subsets.slice(1, 2), metadata: { labels: null } });
      await t.compare("one is left", slices(1));
    },
    async "a subset is too large"(t) {
      const addresses = at("192.0.2.1", "192.0.2.2", "192.0.2.3");
      await mirror(t, {
        subsets: [{ addresses, notReadyAddresses: at("192.0.2.4"), ports: [http] }],
      });
    },
    async "mirroring ends and resumes while writes fail"(t) {
      await mirror(t);
      const failure = t.fail(MIRRORING, { resources: ["endpointslices"] });
      await t.patch("v1/Service", "db", { spec: { selector: { app: "db" } } });
      await failure.end();
      await t.compare("the Service has a selector", slices(0));
      await t.patch("v1/Service", "db", { spec: { selector: null } });
      await t.compare("it has none", slices(1));
      const labels = { "endpointslice.kubernetes.io/skip-mirror": "true" };
      await t.patch(ENDPOINTS, "db", { metadata: { labels } });
      await t.compare("it is skipped", slices(0));
    },
    async "a finalizer keeps deleted Endpoints"(t) {
      await mirror(t, { metadata: { finalizers: [HOLD] } });
      await t.delete(ENDPOINTS, "db");
      await t.compare("the slice stays", slices(1));
      await t.patch(ENDPOINTS, "db", release);
      await t.compare("the slice is deleted", slices(0));
    },
    async "a ServiceCIDR is deleted while in use"(t) {
      const failure = t.fail(SERVICE_CIDRS, {
        names: [SCOPE],
        resources: ["servicecidrs/status"],
        times: 1,
      });
      await addCidr(t, "172.20.0.0/24");
      await failure.end();
      await t.create("v1/Service", "db", { spec: { clusterIP: "172.20.0.9", ports: [http] } });
      await t.delete(CIDR, SCOPE);
      await t.compare("it is terminating", readyIs("False"));
      await t.delete("v1/Service", "db");
      await t.compare("it is gone", isGone, DELETION_GRACE_PERIOD);
    },
    async "a ServiceCIDR has an address of another allocator"(t) {
      await addCidr(t, "172.21.0.0/24");
      await t.create(ADDRESS, "172.21.0.9", {
        spec: { parentRef: { group: "example.com", resource: "gateways", name: "g" } },
      });
      await t.delete(CIDR, SCOPE);
      await t.compare("it is gone", isGone, DELETION_GRACE_PERIOD);
    },
    async "a larger ServiceCIDR takes over"(t) {
      await addCidr(t, "172.22.0.0/24");
      await t.create("v1/Service", "db", { spec: { clusterIP: "172.22.0.9", ports: [http] } });
      await t.delete(CIDR, SCOPE);
      await t.create(CIDR, `${SCOPE}-large`, { spec: { cidrs: ["172.22.0.0/20"] } });
      await t.compare("it is gone", isGone, DELETION_GRACE_PERIOD);
    },
  },
};
