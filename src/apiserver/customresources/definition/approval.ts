// CRDs in the Kubernetes project's API groups need an approval annotation.
import { parseRequestUri } from "../../../api/rules/url.ts";

export const APPROVAL_ANNOTATION = "api-approved.kubernetes.io";

export interface Approval {
  readonly state: "Approved" | "Unapproved" | "Missing" | "Invalid";
  readonly message: string;
}

const isProtected = (group: string) =>
  ["k8s.io", "kubernetes.io"].some((domain) => group === domain || group.endsWith(`.${domain}`));

/** Returns undefined for an unprotected group. */
export function approvalOf(
  group: string,
  annotations: Readonly<Record<string, string>> = {},
): Approval | undefined {
  if (!isProtected(group)) return undefined;
  const value = annotations[APPROVAL_ANNOTATION] ?? "";
  const requirement = `protected groups must have approval annotation ${JSON.stringify(APPROVAL_ANNOTATION)}`;
  const proposal = "see https://github.com/kubernetes/enhancements/pull/1111";
  if (value === "") return { state: "Missing", message: `${requirement}, ${proposal}` };
  if (value.startsWith("unapproved"))
    return { state: "Unapproved", message: `not approved: ${JSON.stringify(value)}` };
  const url = parseRequestUri(value);
  if (!(url instanceof Error) && url.host !== "")
    return { state: "Approved", message: `approved in ${value}` };
  return {
    state: "Invalid",
    message: `${requirement} with either a URL or a reason starting with "unapproved", ${proposal}`,
  };
}
