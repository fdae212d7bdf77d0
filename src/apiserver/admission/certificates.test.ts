// Authorization for approving and signing CSRs.
import { afterAll, beforeAll, expect, test } from "bun:test";
import type { CertificateSigningRequest } from "../../api/gen/certificates/v1.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { startApiServer, type TestApiServer } from "../../testing/api-server.ts";
import { certificateRequest, testPki } from "../../testing/certificates.ts";

const requests = {
  group: "certificates.k8s.io",
  version: "v1",
  resource: "certificatesigningrequests",
};
const CLIENT_SIGNER = "kubernetes.io/kube-apiserver-client";
const approved = { type: "Approved", status: "True", reason: "Test" };

let s: TestApiServer;
let jane: ApiTransport;
beforeAll(async () => {
  s = await startApiServer();
  jane = s.api.transport({ name: "jane", groups: ["system:authenticated"] });
  const apiGroup = "rbac.authorization.k8s.io";
  const grant = async (name: string, rules: object[]) => {
    await s.call("POST", `/apis/${apiGroup}/v1/clusterroles`, { metadata: { name }, rules });
    const subjects = [{ kind: "User", name: "jane", apiGroup }];
    await s.call("POST", `/apis/${apiGroup}/v1/clusterrolebindings`, {
      metadata: { name },
      subjects,
      roleRef: { apiGroup, kind: "ClusterRole", name },
    });
  };
  const subresources = ["", "/approval", "/status"].map(
    (subresource) => `${requests.resource}${subresource}`,
  );
  await grant("doors", [{ apiGroups: [requests.group], resources: subresources, verbs: ["*"] }]);
  const signers = { apiGroups: [requests.group], resources: ["signers"] };
  await grant("signers", [
    { ...signers, resourceNames: ["example.com/*"], verbs: ["approve"] },
    { ...signers, resourceNames: ["example.com/mine"], verbs: ["sign"] },
  ]);
});
afterAll(async () => {
  await s?.[Symbol.asyncDispose]();
});

async function ask(name: string, signerName: string, subject = "CN=me") {
  const spec = { request: await certificateRequest(subject), signerName, usages: ["client auth"] };
  return jane.create(requests, { metadata: { name }, spec }).then(
    () => "made",
    (e: Error) => e.message,
  );
}
const decide = (name: string, subresource: string, status: object) =>
  jane.patch({ ...requests, name, subresource }, "merge", { status }).then(
    () => "done",
    (e: Error) => e.message,
  );
const conditions = async (name: string) =>
  (
    await s.call("GET", `/apis/${requests.group}/v1/${requests.resource}/${name}`)
  ).body.status?.conditions?.map((c: { type: string }) => c.type);

test("approval needs permission for both the signer and the subresource", async () => {
  for (const [name, signer] of [
    ["foreign", "other.org/x"],
    ["own", "example.com/x"],
  ] as const)
    expect(await ask(name, signer)).toBe("made");
  expect(await decide("foreign", "approval", { conditions: [approved] })).toContain(
    'user not permitted to approve requests with signerName "other.org/x"',
  );
  expect(await conditions("foreign")).toBeUndefined();
  expect(await decide("own", "approval", { conditions: [approved] })).toBe("done");
});

test("approval goes through its subresource, and is final", async () => {
  expect(await ask("kept", "example.com/x")).toBe("made");
  expect(await decide("kept", "status", { conditions: [approved] })).toContain(
    'updates may not add a condition of type "Approved"',
  );
  expect(await decide("kept", "approval", { conditions: [approved] })).toBe("done");
  expect(await decide("kept", "approval", { conditions: [] })).toContain(
    'updates may not remove a condition of type "Approved"',
  );
  const denied = { type: "Denied", status: "True", reason: "Test" };
  expect(await decide("kept", "approval", { conditions: [denied] })).toContain(
    'updates may not remove a condition of type "Approved"',
  );
  expect(await decide("kept", "approval", { conditions: [approved, denied] })).toContain(
    "Approved and Denied conditions are mutually exclusive",
  );
  expect(await decide("kept", "status", { conditions: [] })).toContain(
    'updates may not remove a condition of type "Approved"',
  );
  expect(await conditions("kept")).toEqual(["Approved"]);
});

test("issuing a certificate needs the sign permission, and happens once", async () => {
  const [first, second] = [btoa(testPki().ca), btoa(testPki().ca)];
  for (const name of ["mine", "x"])
    expect(await ask(`sign-${name}`, `example.com/${name}`)).toBe("made");
  expect(await decide("sign-x", "status", { certificate: first })).toContain(
    'user not permitted to sign requests with signerName "example.com/x"',
  );
  expect(
    await decide("sign-mine", "status", { certificate: Buffer.from("a").toString("base64") }),
  ).toContain("must contain at least one CERTIFICATE PEM block");
  expect(await decide("sign-mine", "status", { certificate: first })).toBe("done");
  expect(await decide("sign-mine", "status", { certificate: second })).toContain(
    "updates may not modify existing certificate content",
  );
  await decide("sign-mine", "approval", { certificate: null });
  expect((await jane.get<{ status: object }>({ ...requests, name: "sign-mine" })).status).toEqual({
    certificate: first,
  });
});

test("a CSR for system:masters is rejected", async () => {
  expect(await ask("root", CLIENT_SIGNER, "CN=me, O=people, O=system:masters")).toContain(
    `use of ${CLIENT_SIGNER} signer with system:masters group is not allowed`,
  );
  expect(await ask("people", CLIENT_SIGNER, "CN=me, O=people")).toBe("made");
  const spec = { request: Buffer.from("garbage").toString("base64"), signerName: "bad" };
  const { code, body } = await s.call("POST", `/apis/${requests.group}/v1/${requests.resource}`, {
    metadata: { name: "bad" },
    spec,
  });
  expect([code, body.details.causes.map((c: { field: string }) => c.field)]).toEqual([
    422,
    ["spec.request", "spec.usages", "spec.signerName"],
  ]);
});

test("an approval can set annotations, and conditions get default timestamps", async () => {
  expect(await ask("dated", "example.com/mine")).toBe("made");
  const at = { ...requests, name: "dated" };
  const metadata = { annotations: { why: "tested" } };
  const { annotations } = (
    await jane.patch({ ...at, subresource: "approval" }, "merge", {
      metadata,
      status: { conditions: [approved] },
    })
  ).metadata;
  expect(annotations).toEqual({ why: "tested" });
  const time = expect.stringMatching(/^\d{4}-\d\d-\d\dT/);
  const dated = { ...approved, lastUpdateTime: time, lastTransitionTime: time };
  const read = await jane.get<CertificateSigningRequest>(at);
  expect(read.status!.conditions).toEqual([dated]);
  // A signer's status update cannot remove the approval.
  const found = { type: "Found", status: "True", lastTransitionTime: "2001-02-03T04:05:06Z" };
  expect(
    await decide("dated", "status", { conditions: [{ type: "Approved", status: "True" }, found] }),
  ).toBe("done");
  expect((await jane.get<CertificateSigningRequest>(at)).status!.conditions).toEqual([
    read.status!.conditions![0]!,
    { ...found, lastUpdateTime: time } as never,
  ]);
});

test("any change of the conditions in the status needs the permission to sign", async () => {
  await ask("foreign", "example.com/x");
  const conditions = [{ type: "Found", status: "True" }];
  expect(await decide("foreign", "status", { conditions })).toContain("not permitted to sign");
});
