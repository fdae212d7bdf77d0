// Compiles a policy's expressions for the kinds that it names
// (k8s.io/apiserver/pkg/admission/plugin/policy/validating/typechecking.go).
import type { Schema } from "../../../api/cel/mod.ts";
import type {
  ExpressionWarning,
  ValidatingAdmissionPolicy,
} from "../../../api/gen/admissionregistration/v1.ts";
import type * as apiextensions from "../../../api/gen/apiextensions/v1.ts";
import type { Kind } from "../../../api/kinds/model/kind.ts";
import { apiVersion } from "../../../api/object.ts";
import { messageSchema } from "../../../api/schema.ts";
import type { Resources } from "../../registry/registry.ts";
import { compile } from "../model/expressions.ts";
import { compileVariables } from "./policy.ts";
import { typeOfKind } from "./types.ts";

/** The maximum number of kinds that one policy is checked against. */
const MAX_KINDS = 10;

const withoutWildcards = (list: readonly string[] = []) =>
  list.some((name) => name.includes("*")) ? [] : [...list].sort();

/** Type checks a policy's expressions against the kinds that it matches. */
export function expressionWarnings(
  { spec }: ValidatingAdmissionPolicy,
  resources: Resources,
): ExpressionWarning[] {
  const { apiVersion: version, kind: name } = spec.paramKind ?? {};
  const params =
    name &&
    [...resources.all()].find(({ info }) => info.kind === name && apiVersion(info) === version)
      ?.info;
  const paramScope = params ? { params: typeOf(params, resources) } : {};
  const scopes = kindsOf(spec, resources).map((kind) => ({
    kind,
    scope: compileVariables(spec, { ...paramScope, object: typeOf(kind, resources) }).scope,
  }));
  return (spec.validations ?? []).flatMap((validation, i) =>
    (["expression", "messageExpression"] as const).flatMap((field) => {
      const source = validation[field];
      if (!source) return [];
      const errors = scopes.flatMap(({ kind, scope }) => {
        const { compiled } = compile(source, "", scope);
        if (!("error" in compiled)) return [];
        return [
          `${apiVersion(kind)}, Kind=${kind.kind}: ${compiled.error.replace(/^compilation failed: /, "")}\n`,
        ];
      });
      return errors.length
        ? [{ fieldRef: `spec.validations[${i}].${field}`, warning: errors.join("\n") }]
        : [];
    }),
  );
}

/** The kinds that a policy matches. Wildcard rules are skipped. */
function kindsOf(
  { matchConstraints }: ValidatingAdmissionPolicy["spec"],
  resources: Resources,
): Kind[] {
  const found = (matchConstraints?.resourceRules ?? []).flatMap((rule) =>
    withoutWildcards(rule.apiGroups).flatMap((group) =>
      withoutWildcards(rule.apiVersions).flatMap((version) =>
        (rule.resources ?? [])
          .toSorted()
          .flatMap((plural) => resources.find(group, version, plural)?.info ?? []),
      ),
    ),
  );
  const keyOf = ({ group, version, kind }: Kind): string => `${group} ${version} ${kind}`;
  return [...new Set(found)].slice(0, MAX_KINDS).sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1));
}

function typeOf(kind: Kind, resources: Resources) {
  const definitions = resources.mustFind(
    "apiextensions.k8s.io",
    "v1",
    "customresourcedefinitions",
  ).watchCache;
  const definition = definitions.get(`${kind.plural}.${kind.group}`)?.object as
    | apiextensions.CustomResourceDefinition
    | undefined;
  const crdSchema = definition?.spec.versions.find((v) => v.name === kind.version)?.schema
    ?.openAPIV3Schema as Schema | undefined;
  return typeOfKind(
    kind.schema,
    messageSchema("k8s.io.apimachinery.pkg.apis.meta.v1.ObjectMeta"),
    crdSchema,
  );
}
