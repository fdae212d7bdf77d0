// Re-records upstream's responses to the inputs in the unit tests' data files.
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type * as authorization from "../../src/api/gen/authorization/v1.ts";
import type * as rbac from "../../src/api/gen/rbac/v1.ts";
import { kindNamed } from "../../src/api/kinds/mod.ts";
import type { FieldError } from "../../src/api/status.ts";
import {
  boundUsers,
  parseResourceName,
  recordedUser,
  recordedVerbs,
} from "../../src/apiserver/testing/recorded-rbac.ts";
import type { Client } from "../../test/differential/api/client.ts";
import { RBAC } from "./inventories.ts";

/** The namespaces of the recorded objects. */
const namespaces = ["a", "default", "t"];

const pathOf = (file: string): string => join(import.meta.dirname, "../../src", file);

const rowsOf = (file: string): string[][] =>
  readFileSync(file, "utf8")
    .trimEnd()
    .split("\n")
    .map((line) => line.split("\t"));

const writeRows = (file: string, rows: readonly string[][]): void =>
  writeFileSync(file, rows.map((row) => `${row.join("\t")}\n`).join(""));

/**
 * Adds flags. Those that `--help` hides or that a release removes stay, because kubun runs as older
 * versions too.
 */
export function recordFlags(flags: ReadonlyMap<string, readonly string[]>): void {
  const file = pathOf("cmd/model/testdata/upstream-flags.txt");
  const text = readFileSync(file, "utf8").replace(
    /^\[(.+)\]\n([^[]+)/gm,
    (section, command: string, known: string) => {
      const names = new Set(known.trim().split(/\s+/));
      const all = names.union(new Set(flags.get(command)));
      return all.size === names.size
        ? section
        : `[${command}]\n${`${[...all].sort().join(" ")} `.replace(/(.{1,140}) /g, "$1\n")}`;
    },
  );
  writeFileSync(file, text);
}

/**
 * Creates each object as a dry run. A row stays as it is if the request does not get as far as
 * validation.
 */
export async function recordValidation(client: Client): Promise<void> {
  const file = pathOf("api/validation/testdata/upstream.txt");
  const rows = rowsOf(file);
  for (const name of namespaces)
    await client.send({ method: "POST", path: "/api/v1/namespaces", body: { metadata: { name } } });
  let kept = 0;
  for (const row of rows) {
    const { group, version, namespaced, plural } = kindNamed(row[0]!.replace(/^\//, "") as never);
    const body = JSON.parse(row[2]!);
    const { namespace } = body.metadata ?? {};
    const path = `${group ? `/apis/${group}` : "/api"}/${version}${namespaced ? `/namespaces/${namespace}` : ""}/${plural}?dryRun=All`;
    // The request's path would correct the namespace.
    if (namespaced ? !namespaces.includes(namespace) : namespace) {
      kept++;
      continue;
    }
    const { code, text } = await client.send({ method: "POST", path, body });
    const causes: FieldError[] = JSON.parse(text).details?.causes ?? [];
    // A Service is given its IP families and addresses before it is validated.
    if ((code !== 201 && code !== 422) || /failed to allocate|spec\.ipFamil/.test(text)) {
      kept++;
      continue;
    }
    const errors = causes.map(
      ({ field, message }) =>
        `${field}: ${/^[A-Z][a-z]+( value| found| long| many)?/.exec(message)?.[0]}`,
    );
    row[1] = [...new Set(errors)].sort().join("; ");
  }
  writeRows(file, rows);
  console.log(
    `\nRecorded the errors of ${rows.length - kept} objects; ${kept} did not reach validation.`,
  );
}

/**
 * Does the controller manager's work for the roles view, edit and admin, and binds users to them.
 */
async function bindUsers(client: Client): Promise<void> {
  for (const name of boundUsers) {
    const role = await client.get<rbac.ClusterRole>(`${RBAC}/clusterroles/${name}`);
    if (role.aggregationRule) {
      const selector = `rbac.authorization.k8s.io/aggregate-to-${name}=true`;
      const { items } = await client.get<{ items: rbac.ClusterRole[] }>(
        `${RBAC}/clusterroles?labelSelector=${selector}`,
      );
      await client.send({
        method: "PUT",
        path: `${RBAC}/clusterroles/${name}`,
        body: { ...role, rules: items.flatMap(({ rules }) => rules) },
      });
    }
    const body = {
      metadata: { name },
      roleRef: { kind: "ClusterRole", name },
      subjects: [{ kind: "User", name }],
    };
    await client.send({ method: "POST", path: `${RBAC}/namespaces/default/rolebindings`, body });
  }
}

async function rulesOf(
  client: Client,
  name: string,
  namespace: string,
): Promise<authorization.SubjectRulesReviewStatus> {
  const { text } = await client.send({
    method: "POST",
    path: "/apis/authorization.k8s.io/v1/selfsubjectrulesreviews",
    headers: {
      "impersonate-user": name,
      "impersonate-group": [...recordedUser(name).groups] as never,
    },
    body: { spec: { namespace } },
  });
  return JSON.parse(text).status;
}

const has = (list: readonly string[] | undefined, ...wanted: string[]): boolean =>
  list?.some((one) => one === "*" || wanted.includes(one)) ?? false;

function verbsOn(
  target: string,
  { resourceRules, nonResourceRules }: authorization.SubjectRulesReviewStatus,
): string[] {
  if (target.startsWith("/")) {
    const covers = (url: string): boolean =>
      url === target || (url.endsWith("*") && target.startsWith(url.slice(0, -1)));
    return nonResourceRules?.some(
      (rule) => has(rule.verbs, "get") && rule.nonResourceURLs?.some(covers),
    )
      ? ["get"]
      : [];
  }
  const { group, resource, subresource } = parseResourceName(target);
  const names = subresource ? [`${resource}/${subresource}`, `*/${subresource}`] : [resource];
  const rules = (resourceRules ?? []).filter(
    (rule) => !rule.resourceNames && has(rule.apiGroups, group) && has(rule.resources, ...names),
  );
  return recordedVerbs.filter((verb) => rules.some((rule) => has(rule.verbs, verb)));
}

export async function recordPermissions(client: Client): Promise<void> {
  const file = pathOf("apiserver/auth/testdata/upstream-rbac.txt");
  const before = rowsOf(file);
  const targets = [...new Set(before.flatMap((row) => row[3]!.split(" ")))];
  await bindUsers(client);
  // The anonymous user may not ask for its rules.
  const rows = before.filter(([user]) => user === "system:anonymous");
  for (const user of new Set(before.filter((row) => !rows.includes(row)).map(([name]) => name!)))
    for (const namespace of ["default", "kube-system", "", "-"]) {
      const rules = await rulesOf(
        client,
        user,
        namespace.length > 1 ? namespace : "without-bindings",
      );
      const relevant = targets.filter((target) => target.startsWith("/") === (namespace === "-"));
      for (const [verbs, names] of Map.groupBy(relevant, (target) => verbsOn(target, rules).join()))
        if (verbs) rows.push([user, namespace, verbs, names.join(" ")]);
    }
  writeRows(file, rows);
}
