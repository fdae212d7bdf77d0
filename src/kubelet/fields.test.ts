// Checks that no pod field is silently ignored: either the kubelet's source mentions it, or
// the list below names the component that handles it.
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { type MessageSchema, messageSchema } from "../api/schema.ts";
import { volumePlugins } from "./volumes/plugins.ts";

/** The fields that the kubelet need not mention, by message or "message.field", with the reason. */
const elsewhere: Record<string, string> = {
  Affinity: "the scheduler's; the node's part is a rule of api/rules",
  "PodSpec.schedulerName": "the scheduler's",
  "PodSpec.schedulingGates": "the scheduler's",
  "PodSpec.topologySpreadConstraints": "the scheduler's",
  "PodSpec.preemptionPolicy": "the scheduler's",
  "PodSpec.workloadRef": "the scheduler's",
  "PodSpec.priorityClassName": "the apiserver makes a priority of it",
  "PodSpec.serviceAccount": "an old name of serviceAccountName, which the apiserver fills in",
  "PodSpec.automountServiceAccountToken": "the apiserver adds the volume",
  "Toleration.tolerationSeconds": "a controller evicts by taints",
  "PodSecurityContext.windowsOptions": "refused by the apiserver on Linux",
  "SecurityContext.windowsOptions": "refused by the apiserver on Linux",
  "PodSecurityContext.seLinuxChangePolicy": "there is no SELinux here",
  "SELinuxOptions.role": "there is no SELinux here",
  "PodResourceClaim.resourceClaimTemplateName":
    "a controller makes the claim, whose name is in the pod's status",
  "EphemeralVolumeSource.volumeClaimTemplate": "a controller makes the claim",
  "EphemeralContainerCommon.volumeDevices": "the apiserver refuses it",
  LabelSelector: "a rule of api/rules",
  "PodSpec.schedulingGroup": "the scheduler's",
  "PodSpec.evictionResponders": "for the EvictionRequest API",
  ...Object.fromEntries(
    [
      ...["Secret", "DownwardAPI", "ConfigMap", "Projected"].map(
        (type) => `${type}VolumeSource.defaultUser`,
      ),
      "VolumeMount.bindMountOptions",
      "SeccompProfile.oci",
      "SecurityContext.cgroupOptions",
      "Container.hostCgroupNamespace",
      "EphemeralContainerCommon.hostCgroupNamespace",
    ].map((name) => [name, "not implemented; its feature gate is off by default up to 1.37"]),
  ),
  IntOrString: "no message in JSON",
};

const rules = ["pods", "qos", "resources", "host-ports", "node-affinity", "restarts", "taints"].map(
  (name) => `api/rules/${name}.ts`,
);

function sources(): string {
  const src = join(import.meta.dirname, "..");
  const own = [...new Bun.Glob("{kubelet,pod}/**/*.ts").scanSync(src)].filter(
    (f) => !/\.test\.ts$|\/testing[./]/.test(f),
  );
  return [...own, ...rules].map((file) => readFileSync(join(src, file), "utf8")).join("\n");
}

test("each pod spec field is handled by the kubelet or listed as exempt", () => {
  const words = new Set(sources().match(/\w+/g));
  const plugins = new Set<string>(volumePlugins.map((p) => p.type));
  const forgotten: string[] = [];
  const seen = new Set<string>();
  const used = new Set<string>();
  const visit = (message: MessageSchema) => {
    const own = message.name.split(".").pop()!;
    if (seen.has(own)) return;
    seen.add(own);
    if (own in elsewhere) return void used.add(own);
    for (const { json, inline, message: inner } of message.fields) {
      const name = `${own}.${json}`;
      // Other volume types are rejected by name.
      if (own === "VolumeSource" && !plugins.has(json)) continue;
      if (name in elsewhere) used.add(name);
      else if (!inline && !words.has(json)) forgotten.push(name);
      else if (inner) visit(inner);
    }
  };
  visit(messageSchema("k8s.io.api.core.v1.PodSpec"));
  expect(forgotten).toEqual([]);
  expect(Object.keys(elsewhere).filter((name) => !used.has(name))).toEqual([]);
});
