/** @jsxImportSource preact */
// Checks whether one pod may reach another, and shows the rule that decides.
import { useState } from "preact/hooks";
import type { KubeObject } from "../../../api/object.ts";
import { getJson } from "../client/api.ts";
import { useLoaded } from "../client/objects.ts";
import { callCluster } from "../client/rpc.ts";
import { Alert } from "../ui/parts.tsx";
import { linkTo } from "../ui/route.ts";

/** The maximum number of suggested pods. Other names can still be typed. */
const MAX_SUGGESTIONS = 1000;
const ACCEPT = "application/json;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io";

async function podNames(signal: AbortSignal): Promise<string[]> {
  const { items } = await getJson<{ items: KubeObject[] }>(
    `/api/v1/pods?limit=${MAX_SUGGESTIONS}`,
    { accept: ACCEPT, signal },
  );
  return items.map(({ metadata }) => `${metadata.namespace}/${metadata.name}`);
}

/** Parses "NAMESPACE/NAME" or "NAME". The namespace defaults to "default". */
function podOf(text: string) {
  const [first = "", second] = text.trim().split("/");
  return second === undefined
    ? { namespace: "default", name: first }
    : { namespace: first, name: second };
}

const isAddress = (text: string) => /^[\d.]+$/.test(text) || text.includes(":");

const fields = ["from", "to", "port", "protocol"] as const;
type Connection = Record<(typeof fields)[number], string>;

export function Reachability({ query }: { query: URLSearchParams }) {
  const submitted = Object.fromEntries(
    fields.map((name) => [name, query.get(name) ?? ""]),
  ) as Connection;
  const [form, setForm] = useState<Connection>({
    ...submitted,
    protocol: submitted.protocol || "TCP",
  });
  const { value: names = [] } = useLoaded(podNames, []);
  const submit = (event: Event) => {
    event.preventDefault();
    location.hash = `#/reachability?${new URLSearchParams(form)}`;
  };
  const field = (
    name: "from" | "to" | "port",
    title: string,
    placeholder: string,
    list?: string,
  ) => (
    <label class="field">
      {title}
      <input
        type="text"
        name={name}
        required
        list={list}
        placeholder={placeholder}
        autocomplete="off"
        spellcheck={false}
        value={form[name]}
        onInput={({ currentTarget: { value } }) =>
          setForm((before) => ({ ...before, [name]: value }))
        }
      />
    </label>
  );
  return (
    <section class="view" aria-labelledby="title">
      <h1 id="title">Reachability</h1>
      <p class="soft">
        Checks whether network policies allow a connection, and which rule decides. No packets are
        sent.
      </p>
      <form class="card form" onSubmit={submit}>
        {field("from", "From pod", "default/client", "pods")}
        {field("to", "To pod or address", "default/web", "pods")}
        {field("port", "Port", "80 or http")}
        <label class="field">
          Protocol
          <select
            value={form.protocol}
            onChange={({ currentTarget: { value } }) =>
              setForm((before) => ({ ...before, protocol: value }))
            }
          >
            {["TCP", "UDP", "SCTP"].map((name) => (
              <option key={name}>{name}</option>
            ))}
          </select>
        </label>
        <button type="submit" class="main">
          Check
        </button>
        <datalist id="pods">
          {names.map((name) => (
            <option key={name} value={name} />
          ))}
        </datalist>
      </form>
      {submitted.from && submitted.to && submitted.port && <Verdict of={submitted} />}
    </section>
  );
}

function Verdict({ of: { from, to, port, protocol } }: { of: Connection }) {
  const target = isAddress(to) ? { ip: to.trim() } : { pod: podOf(to) };
  const { value, problem } = useLoaded(
    (signal) =>
      callCluster(
        "ExplainReachability",
        { from: podOf(from), ...target, port: port.trim(), protocol },
        signal,
      ),
    [from, to, port, protocol],
  );
  if (problem) return <Alert of={problem} />;
  if (!value) return null;
  if (value.unknown)
    return (
      <p class="card answer" role="status">
        <strong class="busy">Cannot tell</strong> whether {from} may reach {to} on port {port}:{" "}
        {value.unknown}.
      </p>
    );
  return (
    <div class="card" role="status">
      <p class="answer">
        {from}{" "}
        <strong class={value.allowed ? "good" : "bad"}>
          {value.allowed ? "may reach" : "may not reach"}
        </strong>{" "}
        {to} on port {port}.
      </p>
      <dl>
        <dt>Egress</dt>
        <dd>
          <Rule text={value.egress ?? ""} />
        </dd>
        <dt>Ingress</dt>
        <dd>
          <Rule text={value.ingress ?? ""} />
        </dd>
      </dl>
    </div>
  );
}

/** Shows a verdict, with a link to the NetworkPolicy that it names. */
function Rule({ text }: { text: string }) {
  const [match, namespace, name] = /\bNetworkPolicy ([\w.-]+)\/([\w.-]+)/.exec(text) ?? [];
  if (!match) return <>{text}</>;
  const [before, after] = [
    text.slice(0, text.indexOf(match)),
    text.slice(text.indexOf(match) + match.length),
  ];
  return (
    <>
      {before}
      <a href={linkTo("networkpolicies.networking.k8s.io", namespace, name)}>{match}</a>
      {after}
    </>
  );
}
