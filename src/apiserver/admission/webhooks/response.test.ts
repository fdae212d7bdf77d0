import { expect, test } from "bun:test";
import type { AdmissionResponse, AdmissionReview } from "../../../api/gen/admission/v1.ts";
import type { Status } from "../../../api/status.ts";
import { denialError, operationsOf, reviewVersion, verifyResponse } from "./response.ts";

const V1 = "admission.k8s.io/v1";
const operations = [{ op: "remove", path: "/a" }];
const patch = btoa(JSON.stringify(operations));
const responseOf = (fields?: object): AdmissionResponse => ({ uid: "u", allowed: true, ...fields });
const reviewOf = (response?: object, fields?: object): AdmissionReview =>
  ({
    apiVersion: V1,
    kind: "AdmissionReview",
    response: responseOf(response),
    ...fields,
  }) as AdmissionReview;

test("a webhook gets the first version of its list that the server knows", () => {
  expect(reviewVersion(["v2", "v1beta1", "v1"])).toBe(`${V1}beta1`);
  expect(() => reviewVersion(["v2"])).toThrow("does not accept known AdmissionReview versions");
});

test("a valid response is accepted", () => {
  expect(verifyResponse(reviewOf(), V1, "u", false)).toEqual(responseOf());
  expect(verifyResponse(reviewOf(), V1, "u", true)).toEqual(responseOf());
  const patched = { patch, patchType: "JSONPatch" };
  expect(verifyResponse(reviewOf(patched), V1, "u", true)).toEqual(responseOf(patched));
});

const expected = `expected webhook response of ${V1}, Kind=AdmissionReview, got`;
test.each<[string, AdmissionReview, boolean]>([
  ["webhook response was absent", reviewOf({}, { response: undefined }), false],
  ['expected response.uid="u", got "other"', reviewOf({ uid: "other" }), false],
  [`${expected} /, Kind=AdmissionReview`, reviewOf({}, { apiVersion: undefined }), false],
  [`${expected} ${V1}, Kind=`, reviewOf({}, { kind: undefined }), false],
  ["validating webhook may not return response.patch", reviewOf({ patch }), false],
  ["validating webhook may not return response.patchType", reviewOf({ patchType: "" }), false],
  ["webhook returned response.patch but not response.patchType", reviewOf({ patch }), true],
  [
    "webhook returned response.patchType but not response.patch",
    reviewOf({ patchType: "JSONPatch" }),
    true,
  ],
  ['webhook returned invalid response.patchType of ""', reviewOf({ patch, patchType: "" }), true],
])("a response is refused with: %s", (why, review, isMutating) => {
  expect(() => verifyResponse(review, V1, "u", isMutating)).toThrow(
    new Error(`received invalid webhook response: ${why}`),
  );
});

test("a v1beta1 response needs no UID, kind or patch type", () => {
  const review = { response: { allowed: true, patch } } as AdmissionReview;
  expect(operationsOf(verifyResponse(review, `${V1}beta1`, "u", true))).toEqual(operations);
});

test("a patch must be a JSON patch, unless it is empty", () => {
  const read = (patch: string | undefined, patchType: string): unknown[] =>
    operationsOf(responseOf({ patch, patchType }));
  expect(read(undefined, "JSONPatch")).toEqual([]);
  expect(read(btoa("[]"), "Merge")).toEqual([]);
  expect(() => read(patch, "Merge")).toThrow('unsupported patch type "Merge"');
  expect(() => read(btoa("{"), "JSONPatch")).toThrow("received undecodable patch");
});

const by = 'admission webhook "w" denied the request';
test.each<[object | undefined, object]>([
  [undefined, { code: 400, status: "Failure", message: `${by} without explanation` }],
  [
    { code: 200, status: "Success", reason: "Gone" },
    { code: 400, status: "Failure", reason: "Gone", message: `${by}: Gone` },
  ],
  [
    { code: 503, status: "Own", reason: "Gone", message: "later" },
    { code: 503, status: "Own", message: `${by}: later` },
  ],
])("a denial with the status %j is a failure", (status, result) => {
  expect(denialError("w", status as Status).status).toMatchObject(result);
});
