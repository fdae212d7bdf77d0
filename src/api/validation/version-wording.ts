// The wording of errors by version, for changes that upstream made in many rules at once.
// Validation writes the wording of 1.35 and 1.36.
import type { FeatureGates } from "../features/gates.ts";
import type { FieldError } from "../status.ts";

/** Replaces a part of the message, where the kind and the field match, as in "Pod spec.os.name". */
type Rewording = readonly [field: RegExp, written: string | RegExp, replacement: string];

const ANY = /^/;

const labelErrors: readonly Rewording[] = [
  [ANY, /(must be no more than (?:63|253)) bytes/g, "$1 characters"],
  [ANY, "a valid label key must consist", "a qualified name must consist"],
];

const fieldNames: readonly Rewording[] = [
  [/ownerReferences\.kind$/, "must not be empty", "kind $&"],
  [/ownerReferences\.name$/, "must not be empty", "name $&"],
  [/ownerReferences\.uid$/, "must not be empty", "uid $&"],
  [/conditions\[\d+\]\.(lastTransitionTime|reason)$/, /^Required value$/, "$&: must be set"],
  [
    /^(FlowSchema|PriorityLevelConfiguration) status\.conditions\[\d+\]\.type$/,
    /^Required value$/,
    "$&: must not be empty",
  ],
  [
    / spec\.type$/,
    "must be 'Exempt' if and only if `name`",
    "type must be 'Exempt' if and only if name",
  ],
  [
    / status\.completionTime$/,
    "must be equal to or after `startTime`",
    "completionTime cannot be set before startTime",
  ],
  [
    / status\.uncountedTerminatedPods$/,
    "must be empty for",
    "uncountedTerminatedPods needs to be empty for",
  ],
  [/^Ingress(Class)? .*(resource|parameters)\.kind$/, /^Required value$/, "$&: kind is required"],
  [/^Ingress(Class)? .*(resource|parameters)\.name$/, /^Required value$/, "$&: name is required"],
  [/lientConfig\.service\.name$/, /^Required value$/, "$&: service name is required"],
  [/lientConfig\.service\.namespace$/, /^Required value$/, "$&: service namespace is required"],
  [/spec\.os\.name$/, /^Required value$/, "$&: cannot be empty"],
  [
    /variables\[\d+\]\.name$/,
    "must be a valid CEL identifier",
    "name is not a valid CEL identifier",
  ],
  [/dnsConfig\.searches/, /_\?(\[a-z0-9\]\(\[-)_/g, "$1"],
  [ANY, "when `hostUsers` is false", "when `pod.Spec.HostUsers` is false"],
  [/validations\[\d+\]\.message$/, /must (be non-empty|not contain line)/, "message $&"],
  [
    /validations\[\d+\]\.fieldPath$/,
    /must (be non-empty|not contain line|be a valid path)/,
    "fieldPath $&",
  ],
  [
    /\.selectableFields$/,
    "may only be set when `version.schema.openAPIV3Schema`",
    "may only be set when version.schema.openAPIV3Schema",
  ],
  [/\.selectableFields$/, "may only be set when", "selectableFields $&"],
  [/\.schema\.openAPIV3Schema$/, /^Required value$/, "$&: schemas are required"],
];

const DEVICE_DRIVER = /\.(opaque\.driver|results\[\d+\]\.driver)$/;

/** Declarative validation has no details for these, or other ones. */
const declarative: readonly Rewording[] = [
  [/^HorizontalPodAutoscaler spec\.maxReplicas$/, /^(Required value).*/, "$1"],
  [
    /^PriorityLevelConfiguration spec\.(exempt|limited|.*\.queuing)$/,
    /^(Required value|Forbidden).*/,
    "$1",
  ],
  [DEVICE_DRIVER, "63 bytes", "63 characters"],
  [
    DEVICE_DRIVER,
    /a lowercase (RFC 1123 subdomain must consist of) lower case(.*)'example/,
    "an $1$2'Example",
  ],
];

const limits: readonly Rewording[] = [[ANY, /^Too (long|many).* 1 (byte|item)$/, "$&s"]];

/**
 * The path of a toleration's field, which 1.34 and earlier spell
 * "scheduling.tolerations.tolerations[0].key".
 */
const RUNTIME_CLASS_TOLERATION = /^scheduling\.tolerations(?=\[\d+\]\.)/;

export function withVersionWording(
  kind: string,
  errors: readonly FieldError[],
  gates: FeatureGates,
): readonly FieldError[] {
  const rewordings = [
    ...(gates.has("LabelErrorsReworded") ? [] : labelErrors),
    ...(gates.has("ErrorsOmitFieldName") ? [] : fieldNames),
    ...(gates.has("DeclarativeValidation") ? declarative : []),
    ...(gates.has("SingularLimits") ? [] : limits),
  ];
  if (rewordings.length === 0) return errors;
  return errors.map((error) => {
    const applying = rewordings.filter(([where]) => where.test(`${kind} ${error.field}`));
    const repeatsField = kind === "RuntimeClass" && !gates.has("RuntimeClassTolerationsPath");
    const field = repeatsField
      ? error.field.replace(RUNTIME_CLASS_TOLERATION, "$&.tolerations")
      : error.field;
    return {
      ...error,
      field,
      message: applying.reduce(
        (text, [, written, replacement]) => text.replace(written, replacement),
        error.message,
      ),
    };
  });
}
