// The cases that need kubectl, of features whose other tests are quick.
//
// @integration
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { startApiServer, type TestApiServer } from "../testing/api-server.ts";
import { lacks } from "../testing/needs.ts";

describe.skipIf(lacks("kubectl"))("with kubectl", () => {
  let s: TestApiServer;
  beforeAll(async () => {
    s = await startApiServer({
      featureGates: { MutatingAdmissionPolicy: true, StorageVersionMigrator: true },
    });
  });
  afterAll(() => s[Symbol.asyncDispose]());
  const kubectl = (line: string) => s.kubectl(line.split(" "));

  test("a refused escalation names the groups of the certificate", async () => {
    await kubectl("create clusterrole reads-pods --verb=get,list --resource=pods");
    await kubectl("create role binds --verb=create --resource=rolebindings");
    await kubectl("create rolebinding binds --role=binds --user=jane");
    const refused = await s.kubectl(
      ["create", "rolebinding", "mine", "--clusterrole=reads-pods", "--user=jane"],
      { kubeconfig: await s.kubeconfigFor("jane", "devs"), fails: true },
    );
    expect(refused).toBe(
      `error: failed to create rolebinding: rolebindings.rbac.authorization.k8s.io "mine" is forbidden: user "jane" (groups=["devs" "system:authenticated"]) is attempting to grant RBAC permissions not currently held:\n{APIGroups:[""], Resources:["pods"], Verbs:["get" "list"]}\n`,
    );
  });

  test("a MutatingAdmissionPolicy is listed and explained", async () => {
    const rule = {
      apiGroups: [""],
      apiVersions: ["v1"],
      resources: ["pods"],
      operations: ["CREATE"],
    };
    await s.call("POST", "/apis/admissionregistration.k8s.io/v1beta1/mutatingadmissionpolicies", {
      metadata: { name: "p" },
      spec: {
        matchConstraints: { resourceRules: [rule] },
        reinvocationPolicy: "Never",
        mutations: [
          { patchType: "ApplyConfiguration", applyConfiguration: { expression: "Object{}" } },
        ],
      },
    });
    expect(await kubectl("get mutatingadmissionpolicies")).toMatch(
      /NAME +MUTATIONS +PARAMKIND +AGE\np +1 +<unset>/,
    );
    expect(await kubectl("explain mutatingadmissionpolicy.spec.mutations")).toContain(
      "applyConfiguration",
    );
  });

  test("a StorageVersionMigration is listed with its resource and result", async () => {
    const path = "/apis/storagemigration.k8s.io/v1beta1/storageversionmigrations";
    const { body } = await s.call("POST", path, {
      metadata: { name: "m" },
      spec: { resource: { group: "", resource: "secrets" } },
    });
    const succeeded = {
      type: "Succeeded",
      status: "True",
      reason: "Done",
      message: "",
      lastTransitionTime: body.metadata.creationTimestamp,
    };
    await s.call("PUT", `${path}/m/status`, { ...body, status: { conditions: [succeeded] } });
    expect(await kubectl("get storageversionmigrations")).toMatch(/m +secrets +Succeeded/);
  });

  test("kubectl sends a long exec command over HTTP/2", async () => {
    expect(await s.kubectl(["get", "--raw", `/version?${"x".repeat(120_000)}`])).toContain(
      '"gitVersion"',
    );
  });
});
