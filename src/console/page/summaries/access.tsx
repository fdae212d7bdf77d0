/** @jsxImportSource preact */
// Summaries of ServiceAccounts and RBAC objects.
import type * as core from "../../../api/gen/core/v1.ts";
import type * as rbac from "../../../api/gen/rbac/v1.ts";
import { useList } from "../client/objects.ts";
import { selectorText } from "../client/workloads.ts";
import { chips, ObjectLink, objectLink, onePerLine, problemText, TableCard } from "../ui/parts.tsx";
import { UsedBy } from "./pod-list.tsx";
import type { Summary } from "./summary-parts.ts";

const RBAC = "rbac.authorization.k8s.io";

const subjectOf = (subject: rbac.Subject, { metadata }: rbac.RoleBinding) => (
  <ObjectLink to={subject} namespace={metadata.namespace} withKind />
);

/** The matching RoleBindings and ClusterRoleBindings. */
function Bindings({
  namespace,
  matches,
}: {
  namespace: string | undefined;
  matches(binding: rbac.RoleBinding): boolean;
}) {
  const local = useList<rbac.RoleBinding>(`rolebindings.${RBAC}`, namespace, {});
  const global = useList<rbac.RoleBinding>(`clusterrolebindings.${RBAC}`, undefined, {});
  return (
    <TableCard
      title="Bindings"
      columns={["Binding", "Role", "Subjects"]}
      empty={
        problemText(local.problem ?? global.problem) ??
        (local.value && global.value && "No bindings.")
      }
      rows={[...(local.value ?? []), ...(global.value ?? [])].filter(matches).map((one) => [
        <ObjectLink
          to={{
            apiGroup: RBAC,
            kind: one.metadata.namespace ? "RoleBinding" : "ClusterRoleBinding",
            ...one.metadata,
          }}
          withKind
        />,
        <ObjectLink to={one.roleRef} namespace={one.metadata.namespace} withKind />,
        onePerLine(one.subjects?.map((subject) => subjectOf(subject, one))),
      ])}
    />
  );
}

export const serviceAccount: Summary<core.ServiceAccount> = {
  details: ({ metadata: { namespace, name }, automountServiceAccountToken, imagePullSecrets }) => [
    ["User name", <code>{`system:serviceaccount:${namespace}:${name}`}</code>],
    ["Token mounted in pods", automountServiceAccountToken === false ? "No" : "Yes"],
    [
      "Image pull Secrets",
      onePerLine(imagePullSecrets?.map((secret) => objectLink("Secret", secret.name, namespace))),
    ],
  ],
  Sections(props) {
    const { namespace, name } = props.object.metadata;
    const hasSubject = ({ metadata, subjects = [] }: rbac.RoleBinding) =>
      subjects.some(
        (one) =>
          one.kind === "ServiceAccount" &&
          one.name === name &&
          (one.namespace ?? metadata.namespace) === namespace,
      );
    return (
      <>
        <Bindings namespace={namespace} matches={hasSubject} />
        <UsedBy {...props} />
      </>
    );
  },
};

export const role: Summary<rbac.ClusterRole> = {
  details: ({ rules, aggregationRule }) => [
    ["Rules", rules?.length ?? 0],
    ["Aggregates", chips(aggregationRule?.clusterRoleSelectors?.map(selectorText))],
  ],
  Sections: ({ kind, object: { metadata, rules } }) => (
    <>
      <TableCard
        title="Rules"
        columns={["API groups", "Resources", "Names", "Verbs"]}
        rows={(rules ?? []).map(
          ({ apiGroups, resources, nonResourceURLs, resourceNames, verbs }) => [
            onePerLine(apiGroups?.map((group) => group || "core")),
            onePerLine(resources ?? nonResourceURLs),
            onePerLine(resourceNames),
            chips(verbs),
          ],
        )}
      />
      <Bindings
        namespace={metadata.namespace}
        matches={({ roleRef }) => roleRef.kind === kind.kind && roleRef.name === metadata.name}
      />
    </>
  ),
};

export const binding: Summary<rbac.RoleBinding> = {
  details: (object) => [
    ["Role", <ObjectLink to={object.roleRef} namespace={object.metadata.namespace} withKind />],
    ["Subjects", onePerLine(object.subjects?.map((subject) => subjectOf(subject, object)))],
  ],
};
