// Which webhooks get a request, in which order, and what their answers decide.
import { describe, expect, spyOn, test } from "bun:test";
import type { AdmissionReview } from "../../../api/gen/admission/v1.ts";
import type { KubeObject } from "../../../api/object.ts";
import type { Status } from "../../../api/status.ts";
import type { RequestContext } from "../../model/request.ts";
import type { WebhookCredentials } from "../../model/webhook-credentials.ts";
import { PluginHarness, type RecordedRequest, refusalOf } from "../../testing/plugin-harness.ts";
import type { WebhookSettings } from "../model/configuration.ts";
import { mutatingAdmissionWebhook, validatingAdmissionWebhook } from "./mod.ts";

type Type = "Mutating" | "Validating";

const rulesFor = (...resources: string[]): object[] => [
  { operations: ["*"], apiGroups: ["*"], apiVersions: ["*"], resources },
];
/** A configuration with one webhook of the same name. */
const configurationOf = (name: string, webhook?: object): KubeObject =>
  ({
    metadata: { name },
    webhooks: [
      {
        name,
        rules: rulesFor("*"),
        admissionReviewVersions: ["v1"],
        clientConfig: { url: name },
        ...webhook,
      },
    ],
  }) as KubeObject;

/** The webhook "denying" denies every request, "down" and "slow" fail, and the others allow. */
class Webhooks extends PluginHarness {
  readonly called: string[] = [];
  readonly credentials: unknown[] = [];
  readonly #type: Type;

  constructor(type: Type, ...configurations: KubeObject[]) {
    super();
    this.#type = type;
    this.store(`admissionregistration.k8s.io/v1/${type}WebhookConfiguration`, ...configurations);
    this.source.callWebhook = async ({ url }, body, _seconds, credentials) => {
      this.called.push(url!);
      this.credentials.push(credentials);
      if (url === "down") throw new Error("connection refused");
      if (url === "slow") throw new Error("context deadline exceeded");
      const { request, ...review } = body as AdmissionReview;
      const response = { uid: request!.uid, allowed: url !== "denying" };
      return JSON.stringify({ ...review, response });
    };
  }

  secret(context?: Partial<RequestContext>): RecordedRequest {
    return this.request("v1/Secret", { metadata: { name: "s", namespace: "n" } }, { context });
  }

  run(request = this.secret(), settings?: WebhookSettings): Promise<Status | undefined> {
    const configured = { [`${this.#type}AdmissionWebhook`]: settings };
    return refusalOf(() =>
      this.#type === "Mutating"
        ? this.plugin(mutatingAdmissionWebhook, configured).admit!(request)
        : this.plugin(validatingAdmissionWebhook, configured).validate!(request),
    );
  }
}

const staticOnes = (...names: string[]): WebhookSettings => ({
  objectsOfKind: () => names.map((name) => configurationOf(name)),
});

describe.each(["Mutating", "Validating"] as const)("a %s webhook", (type) => {
  test("is not called after the request's deadline", async () => {
    const hooks = new Webhooks(type, configurationOf("a", { failurePolicy: "Ignore" }));
    const refusal = await hooks.run(hooks.secret({ deadline: performance.now() }));
    expect([refusal?.code, hooks.called]).toEqual([504, []]);
  });

  test.each([
    ["its own timeout", 5, undefined],
    ["the request's deadline", 30, 504],
  ])("that fails open and reaches %s (%d s) yields %p", async (_, timeoutSeconds, code) => {
    const hook = configurationOf("slow", { failurePolicy: "Ignore", timeoutSeconds });
    const hooks = new Webhooks(type, hook);
    const refusal = await hooks.run(hooks.secret({ deadline: performance.now() + 20_000 }));
    expect(refusal?.code).toBe(code);
  });

  test.each(["down", "allowing"])("(%s) that ends after the deadline gets 504", async (name) => {
    const hooks = new Webhooks(type, configurationOf(name, { failurePolicy: "Ignore" }));
    using now = spyOn(performance, "now");
    now.mockImplementation(() => hooks.called.length * 2000);
    expect((await hooks.run(hooks.secret({ deadline: 1000 })))?.code).toBe(504);
  });

  test("is called only if its rules and conditions match", async () => {
    const hooks = new Webhooks(
      type,
      configurationOf("true", { matchConditions: [{ expression: "true" }] }),
      configurationOf("false", { matchConditions: [{ expression: "false" }] }),
      configurationOf("pods", { rules: rulesFor("pods") }),
    );
    expect([await hooks.run(), hooks.called]).toEqual([undefined, ["true"]]);
  });

  test.each([true, false])("waits for an authorization webhook that says %p", async (allowed) => {
    const matchConditions = [{ expression: "authorizer.path('/').check('get').allowed()" }];
    const hooks = new Webhooks(type, configurationOf("a", { matchConditions }));
    hooks.source.authorize = async () => ({ allowed, reason: "" });
    expect([await hooks.run(), hooks.called]).toEqual([undefined, allowed ? ["a"] : []]);
  });

  test("whose condition fails refuses the request, unless failurePolicy is Ignore", async () => {
    const matchConditions = [{ expression: "object.absent == 1" }];
    const under = (failurePolicy: string) =>
      new Webhooks(type, configurationOf("denying", { matchConditions, failurePolicy })).run();
    expect(await under("Fail")).toMatchObject({
      code: 403,
      message: `secrets "s" is forbidden: expression 'object.absent == 1' resulted in error: no such key: absent`,
    });
    expect(await under("Ignore")).toBeUndefined();
  });

  test("refuses a request although the others allow it", async () => {
    const hooks = new Webhooks(type, ...["a", "denying", "z"].map((name) => configurationOf(name)));
    expect((await hooks.run())?.message).toStartWith('admission webhook "denying" denied');
  });

  test("gets a token review only if a rule names the resource", async () => {
    const hooks = new Webhooks(
      type,
      configurationOf("all"),
      configurationOf("named", { rules: rulesFor("tokenreviews") }),
    );
    await hooks.run(hooks.request("authentication.k8s.io/v1/TokenReview", { metadata: {} }));
    expect(hooks.called).toEqual(["named"]);
  });

  test("gets admission configurations only if it is static", async () => {
    const hooks = new Webhooks(type, configurationOf("stored"));
    const kind = "admissionregistration.k8s.io/v1/ValidatingWebhookConfiguration";
    await hooks.run(hooks.request(kind, configurationOf("new")), staticOnes("static"));
    expect(hooks.called).toEqual(["static"]);
  });

  test("is called with its plugin's credentials", async () => {
    const hooks = new Webhooks(type, configurationOf("a"));
    const credentials = {} as WebhookCredentials;
    await hooks.run(hooks.secret(), { credentials });
    await hooks.run();
    expect(hooks.credentials).toEqual([credentials, undefined]);
  });

  test("makes a request count as waiting only if one is configured", async () => {
    const waitTracker = { seconds: 0, track: <T>(wait: Promise<T>): Promise<T> => wait };
    const track = spyOn(waitTracker, "track");
    const [none, one] = [new Webhooks(type), new Webhooks(type, configurationOf("a"))];
    await none.run(none.secret({ waitTracker }));
    expect(track).toHaveBeenCalledTimes(0);
    await one.run(one.secret({ waitTracker }));
    expect(track).toHaveBeenCalledTimes(1);
  });
});

test.each([
  [undefined, "b d a c e"],
  ["StaticFirst", "b d a c e"],
  ["StaticLast", "a c e b d"],
  ["ByName", "a b c d e"],
] as const)("with the order %p, mutating webhooks are called as %s", async (order, expected) => {
  const hooks = new Webhooks("Mutating");
  hooks.source.list = () => ["c", "a", "e"].map((name) => configurationOf(name));
  await hooks.run(hooks.secret(), { ...staticOnes("b", "d"), order });
  expect(hooks.called.join(" ")).toBe(expected);
});

test("the audit log names a validating webhook whose failure was ignored", async () => {
  const down = configurationOf("down", { failurePolicy: "Ignore" });
  const hooks = new Webhooks("Validating", configurationOf("a"), down);
  const request = hooks.secret();
  expect(await hooks.run(request)).toBeUndefined();
  expect(request.auditAnnotations).toEqual({
    "failed-open.validating.webhook.admission.k8s.io/round_0_index_1": "down",
  });
});

test("only a webhook with IfNeeded is called again after another plugin's change", async () => {
  const again = configurationOf("again", { reinvocationPolicy: "IfNeeded" });
  const hooks = new Webhooks("Mutating", again, configurationOf("once"));
  const request = hooks.secret();
  await hooks.run(request);
  request.object.metadata.labels = { a: "b" };
  await hooks.run(request);
  expect(hooks.called).toEqual(["again", "once", "again"]);
});
