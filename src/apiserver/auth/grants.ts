// Indexes role bindings by subject, so that authorization reads only the bindings of the requesting
// user.
import type * as rbac from "../../api/gen/rbac/v1.ts";
import type { UserInfo } from "../model/request.ts";

/** One subject of a binding. */
export interface Grant {
  /** The binding's name. */
  binding: string;
  /** Undefined for a ClusterRoleBinding. */
  namespace: string | undefined;
  roleRef: rbac.RoleRef;
  subject: rbac.Subject;
  /** Caches the reason of the decisions that it allows. */
  reason?: string;
}

interface Binding {
  metadata: { name?: string };
  roleRef: rbac.RoleRef;
  subjects?: readonly rbac.Subject[];
}

const none: readonly Grant[] = [];

function add(to: Map<string, Grant[]>, name: string, grant: Grant): void {
  to.getOrInsert(name, []).push(grant);
}

export class Grants {
  readonly #users = new Map<string, Grant[]>();
  readonly #groups = new Map<string, Grant[]>();

  /** @param namespace the namespace of the RoleBindings, or undefined for ClusterRoleBindings */
  constructor(bindings: Iterable<Binding>, namespace: string | undefined) {
    for (const { metadata, roleRef, subjects } of bindings)
      for (const subject of subjects ?? [])
        this.#add({ binding: metadata.name ?? "", namespace, roleRef, subject });
  }

  /** Appends the grants of a user and of the user's groups. */
  collect(user: UserInfo, into: Grant[]): void {
    for (const grant of this.#users.get(user.name) ?? none) into.push(grant);
    for (const group of user.groups)
      for (const grant of this.#groups.get(group) ?? none) into.push(grant);
  }

  #add(grant: Grant): void {
    const { subject, namespace } = grant;
    if (subject.kind === "User") add(this.#users, subject.name, grant);
    if (subject.kind === "Group") add(this.#groups, subject.name, grant);
    // A ServiceAccount's namespace defaults to the binding's. With neither, the subject matches no
    // user.
    const accountNamespace = subject.namespace || namespace;
    if (subject.kind === "ServiceAccount" && accountNamespace)
      add(this.#users, `system:serviceaccount:${accountNamespace}:${subject.name}`, grant);
  }
}
