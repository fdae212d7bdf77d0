// Generated from proto/ by scripts/generate.ts. Do not edit.
import type * as admissionregistrationV1 from "../admissionregistration/v1.ts";
import type * as metaV1 from "../meta/v1.ts";

/** CEL rules that change objects without a webhook. It takes effect through a MutatingAdmissionPolicyBinding. */
export interface MutatingAdmissionPolicy {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The desired state. */
  spec: admissionregistrationV1.MutatingAdmissionPolicySpec;
}

/** A list of MutatingAdmissionPolicy objects. */
export interface MutatingAdmissionPolicyList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: MutatingAdmissionPolicy[];
}

/** Puts a MutatingAdmissionPolicy into effect for some resources, with parameters. */
export interface MutatingAdmissionPolicyBinding {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The desired state. */
  spec: admissionregistrationV1.MutatingAdmissionPolicyBindingSpec;
}

/** A list of MutatingAdmissionPolicyBinding objects. */
export interface MutatingAdmissionPolicyBindingList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: MutatingAdmissionPolicyBinding[];
}

/** CEL rules that accept or reject writes without a webhook. It takes effect through a ValidatingAdmissionPolicyBinding. */
export interface ValidatingAdmissionPolicy {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The desired state. */
  spec: admissionregistrationV1.ValidatingAdmissionPolicySpec;
  /** The observed state, written by the system. */
  status?: admissionregistrationV1.ValidatingAdmissionPolicyStatus;
}

/** A list of ValidatingAdmissionPolicy objects. */
export interface ValidatingAdmissionPolicyList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: ValidatingAdmissionPolicy[];
}

/** Puts a ValidatingAdmissionPolicy into effect for some resources, with parameters. */
export interface ValidatingAdmissionPolicyBinding {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The desired state. */
  spec: admissionregistrationV1.ValidatingAdmissionPolicyBindingSpec;
}

/** A list of ValidatingAdmissionPolicyBinding objects. */
export interface ValidatingAdmissionPolicyBindingList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: ValidatingAdmissionPolicyBinding[];
}
