import { expect, test } from "bun:test";
import { startApiServer, type TestApiServer } from "../testing/api-server.ts";
import { freePorts } from "../testing/ports.ts";
import { until } from "../testing/until.ts";
import { defineWidgets, send, WIDGETS, widget } from "./testing/raw-requests.ts";

const ADMISSION = "/apis/admissionregistration.k8s.io/v1";
const metrics = async (s: TestApiServer): Promise<string> =>
  (await send(s, { method: "GET", path: "/metrics" })).text;

test("a deleted CRD leaves no series, even of a watch that was open", async () => {
  await using s = await startApiServer();
  await defineWidgets(s);
  const watch = send(s, { method: "GET", path: `${WIDGETS}?watch=1` });
  await s.call("POST", WIDGETS, widget("a", { ruled: "yes" }));
  await until("the watch", async () =>
    /^apiserver_longrunning_requests.*widgets/m.test(await metrics(s)),
  );
  expect(await metrics(s)).toMatch(
    /^apiserver_cel_compilation_duration_seconds_count.*^apiserver_cel_evaluation_duration_seconds_count/ms,
  );
  await s.call(
    "DELETE",
    "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/widgets.example.com",
  );
  await watch;
  expect((await metrics(s)).match(/.*widgets.*/g)).toBeNull();
});

test("webhooks and policies are counted by their outcomes", async () => {
  await using s = await startApiServer();
  const metadata = { name: "a" };
  const rules = [
    { apiGroups: [""], apiVersions: ["v1"], operations: ["CREATE"], resources: ["secrets"] },
  ];
  const down = {
    clientConfig: { url: `https://127.0.0.1:${freePorts(1)[0]}/` },
    rules,
    sideEffects: "None",
    admissionReviewVersions: ["v1"],
  };
  const webhooks = [
    { ...down, name: "a.example.com", failurePolicy: "Ignore" },
    { ...down, name: "b.example.com" },
  ];
  await s.call("POST", `${ADMISSION}/validatingwebhookconfigurations`, { metadata, webhooks });
  await s.call("POST", `${ADMISSION}/validatingadmissionpolicies`, {
    metadata,
    spec: { matchConstraints: { resourceRules: rules }, validations: [{ expression: "false" }] },
  });
  await s.call("POST", `${ADMISSION}/validatingadmissionpolicybindings`, {
    metadata,
    spec: { policyName: "a", validationActions: ["Warn"] },
  });
  expect((await s.call("POST", "/api/v1/namespaces/default/secrets", { metadata })).code).toBe(500);
  expect((await metrics(s)).split("\n")).toEqual(
    expect.arrayContaining([
      'apiserver_admission_webhook_fail_open_count{name="a.example.com",type="validating"} 1',
      'apiserver_admission_webhook_admission_duration_seconds_count{name="b.example.com",operation="CREATE",rejected="true",type="validating"} 1',
      'apiserver_admission_step_admission_duration_seconds_count{operation="CREATE",rejected="true",type="validate"} 1',
      'apiserver_validating_admission_policy_check_total{enforcement_action="warn",error_type="no_error",policy="a",policy_binding="a"} 1',
    ]),
  );
});
