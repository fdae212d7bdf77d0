// The whole program: a webhook server, and a controller that creates what each
// team needs. It calls the API server without a library.
const ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount";
const host = process.env.KUBERNETES_SERVICE_HOST!;
const api = `https://${host.includes(":") ? `[${host}]` : host}:${process.env.KUBERNETES_SERVICE_PORT}`;

interface Team {
  apiVersion: string;
  kind: string;
  metadata: { name: string; uid: string; generation: number; resourceVersion: string };
  spec: { members: string[]; pods: number };
  status?: { observedGeneration?: number };
}

async function call(method: string, path: string, body?: object): Promise<Response> {
  const response = await fetch(api + path, {
    method,
    headers: {
      authorization: `Bearer ${await Bun.file(`${ACCOUNT}/token`).text()}`,
      "content-type": "application/apply-patch+yaml",
    },
    body: body && JSON.stringify(body),
    tls: { ca: Bun.file(`${ACCOUNT}/ca.crt`) },
  });
  if (!response.ok)
    throw new Error(`${method} ${path}: ${response.status} ${await response.text()}`);
  return response;
}

const apply = (path: string, object: object) =>
  call("PATCH", `${path}?fieldManager=teams&force=true`, object);

/**
 * Namespace, quota and role binding of one team. The Team owns the namespace, so they are deleted
 * with it.
 */
async function serve({
  apiVersion,
  kind,
  metadata: { name, uid, generation },
  spec,
  status,
}: Team): Promise<void> {
  if (status?.observedGeneration === generation) return;
  const ownerReferences = [{ apiVersion, kind, name, uid, controller: true }];
  await apply(`/api/v1/namespaces/${name}`, {
    apiVersion: "v1",
    kind: "Namespace",
    metadata: { name, labels: { team: name }, ownerReferences },
  });
  await apply(`/api/v1/namespaces/${name}/resourcequotas/team`, {
    apiVersion: "v1",
    kind: "ResourceQuota",
    metadata: { name: "team" },
    spec: { hard: { pods: String(spec.pods) } },
  });
  await apply(`/apis/rbac.authorization.k8s.io/v1/namespaces/${name}/rolebindings/team`, {
    apiVersion: "rbac.authorization.k8s.io/v1",
    kind: "RoleBinding",
    metadata: { name: "team" },
    roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: "edit" },
    subjects: spec.members.map((member) => ({
      apiGroup: "rbac.authorization.k8s.io",
      kind: "User",
      name: member,
    })),
  });
  await apply(`/apis/example.com/v1/teams/${name}/status`, {
    apiVersion,
    kind,
    metadata: { name },
    status: { observedGeneration: generation, namespace: name },
  });
  console.log(`team ${name} is ready`);
}

/** Reconciles all teams, then each one that changes, until the watch closes. */
async function follow(): Promise<void> {
  const teams = "/apis/example.com/v1/teams";
  const list = (await (await call("GET", teams)).json()) as {
    metadata: { resourceVersion: string };
    items: Team[];
  };
  for (const team of list.items)
    await serve({ ...team, apiVersion: "example.com/v1", kind: "Team" });
  const watch = await call(
    "GET",
    `${teams}?watch=true&timeoutSeconds=240&resourceVersion=${list.metadata.resourceVersion}`,
  );
  let text = "";
  for await (const chunk of watch.body!.pipeThrough(new TextDecoderStream())) {
    const lines = (text + chunk).split("\n");
    text = lines.pop()!;
    for (const line of lines) {
      const { type, object } = JSON.parse(line) as { type: string; object: Team };
      if (type === "ERROR") return;
      if (type !== "DELETED") await serve(object);
    }
  }
}

interface Review {
  apiVersion: string;
  kind: string;
  // biome-ignore lint/suspicious/noExplicitAny: requests of two kinds of webhooks, with objects of any kind
  request: any;
}

/** v1alpha1 has one `owner` where v1 has `members`. */
function convert(object: Record<string, unknown>, apiVersion: string): object {
  const { owner, members, ...spec } = object.spec as { owner?: string; members?: string[] };
  const all = members ?? [owner];
  return {
    ...object,
    apiVersion,
    spec: apiVersion.endsWith("/v1") ? { ...spec, members: all } : { ...spec, owner: all[0] },
  };
}

const hooks: Record<string, (request: Review["request"]) => object> = {
  "/convert": ({ desiredAPIVersion, objects }) => ({
    result: { status: "Success" },
    convertedObjects: objects.map((o: Record<string, unknown>) => convert(o, desiredAPIVersion)),
  }),
  // Label every pod in a team's namespace with the team's name.
  "/label": ({ namespace, object }) => {
    const patch = [
      ...(object.metadata.labels ? [] : [{ op: "add", path: "/metadata/labels", value: {} }]),
      { op: "add", path: "/metadata/labels/team", value: namespace },
    ];
    return { allowed: true, patchType: "JSONPatch", patch: btoa(JSON.stringify(patch)) };
  },
  // This rule depends on the user, which a schema cannot express.
  "/check": ({ userInfo, oldObject }) => {
    const { members } = oldObject.spec as Team["spec"];
    const may = members.includes(userInfo.username) || userInfo.groups.includes("system:masters");
    return may
      ? { allowed: true }
      : {
          allowed: false,
          status: { code: 403, message: `only its members may delete it: ${members.join(", ")}` },
        };
  },
};

Bun.serve({
  port: 8443,
  tls: { cert: Bun.file("/certificate/tls.crt"), key: Bun.file("/certificate/tls.key") },
  async fetch(request) {
    const hook = hooks[new URL(request.url).pathname];
    if (!hook) return new Response("ok\n");
    const review = (await request.json()) as Review;
    return Response.json({
      ...review,
      request: undefined,
      response: { uid: review.request.uid, ...hook(review.request) },
    });
  },
});
process.on("SIGTERM", () => process.exit(0));

for (;;) {
  await follow().catch((error) => console.error(error.message));
  await Bun.sleep(1000);
}

export {};
