/** @jsxImportSource preact */
import type { KubeObject } from "../../api/object.ts";
import { getJson } from "./client/api.ts";
import { METADATA_LIST, usePolled } from "./client/objects.ts";

const POLL_INTERVAL_MS = 10_000;

async function namespaces(signal: AbortSignal): Promise<string[]> {
  const { items } = await getJson<{ items: KubeObject[] }>("/api/v1/namespaces", {
    accept: METADATA_LIST,
    signal,
  });
  return items.map(({ metadata }) => metadata.name!);
}

/**
 * The namespace selector. It falls back to a text input if the user is not allowed to list
 * namespaces.
 */
export function NamespaceField({
  value,
  onSelect,
}: {
  value: string;
  onSelect(namespace: string): void;
}) {
  const { value: names = [], problem } = usePolled(namespaces, [], POLL_INTERVAL_MS);
  const field = { id: "namespace", "aria-label": "Namespace" };
  if (problem?.code === 403)
    return (
      <input
        key={value}
        type="text"
        {...field}
        defaultValue={value}
        placeholder="All namespaces"
        spellcheck={false}
        onChange={(event) => onSelect(event.currentTarget.value.trim())}
      />
    );
  return (
    <select {...field} value={value} onChange={(event) => onSelect(event.currentTarget.value)}>
      <option value="">All namespaces</option>
      {[...new Set([...names, ...(value ? [value] : [])])].map((name) => (
        <option key={name}>{name}</option>
      ))}
    </select>
  );
}
