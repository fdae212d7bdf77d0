// Hooks that get, watch and list objects.
import { useEffect, useState } from "preact/hooks";
import type { KubeObject } from "../../../api/object.ts";
import { type Kind, pathOf } from "../model/kind.ts";
import { ApiError, getJson, jsonLines, pause, stream } from "./api.ts";
import { useKinds } from "./discover.ts";

export interface WatchedObject {
  object?: KubeObject;
  /** The object was deleted while it was watched. */
  isDeleted?: boolean;
  problem?: ApiError;
}

const RETRY_DELAY = 2000;

/** Gets an object and watches it for changes. */
export function useObject(kind: Kind, namespace: string | undefined, name: string): WatchedObject {
  const [state, setState] = useState<WatchedObject>({});
  useEffect(() => {
    const controller = new AbortController();
    const { signal } = controller;
    const run = async () => {
      const object = await getJson<KubeObject>(pathOf(kind, namespace, name), { signal });
      setState({ object });
      if (!kind.verbs.includes("watch")) return;
      const query = new URLSearchParams({
        watch: "1",
        fieldSelector: `metadata.name=${name}`,
        resourceVersion: object.metadata.resourceVersion ?? "",
      });
      const response = await stream(`${pathOf(kind, namespace)}?${query}`, { signal });
      for await (const event of jsonLines<{ type: string; object: KubeObject }>(response)) {
        if (event.type === "ERROR") return;
        setState({ object: event.object, isDeleted: event.type === "DELETED" });
      }
    };
    /** Whether the previous attempt also lost its connection. */
    let wasDisconnected = false;
    const loop = async () => {
      while (!signal.aborted) {
        try {
          await run();
          if (!kind.verbs.includes("watch")) return;
          wasDisconnected = false;
        } catch (error) {
          if (signal.aborted) return;
          if (!(error instanceof ApiError) && !wasDisconnected) {
            wasDisconnected = true;
            continue;
          }
          const problem = error instanceof ApiError ? error : new ApiError(0, String(error));
          setState((before) =>
            problem.code === 404 && before.object
              ? { ...before, isDeleted: true }
              : { ...before, problem },
          );
          if (problem.code >= 400 && problem.code < 500) return;
        }
        await pause(RETRY_DELAY);
      }
    };
    void loop();
    return () => controller.abort();
  }, [kind, namespace, name]);
  return state;
}

export interface LoadResult<T> {
  value?: T;
  problem?: ApiError;
}

/** Calls `load` whenever the inputs change, and returns its latest result or error. */
export function useLoaded<T>(
  load: (signal: AbortSignal) => Promise<T>,
  inputs: readonly unknown[],
): LoadResult<T> {
  const [state, setState] = useState<LoadResult<T>>({});
  useEffect(() => {
    const controller = new AbortController();
    load(controller.signal).then(
      (value) => !controller.signal.aborted && setState({ value }),
      (problem) => !controller.signal.aborted && setState((before) => ({ ...before, problem })),
    );
    return () => controller.abort();
  }, inputs);
  return state;
}

/** Resolves once the tab is visible. */
export async function untilVisible(signal: AbortSignal): Promise<void> {
  if (document.hidden)
    await new Promise((resolve) =>
      document.addEventListener("visibilitychange", resolve, { once: true, signal }),
    );
}

/** The objects per second that a repeated list reads at most, on average. */
const RELIST_RATE = 500;

/** Waits before a list of this many objects is repeated, so that a large one is repeated rarely. */
export const pauseFor = (objects: number): Promise<void> => pause((1000 * objects) / RELIST_RATE);

/** Like useLoaded, but reloads `period` milliseconds after each result while the tab is visible. */
export function usePolled<T>(
  load: (signal: AbortSignal) => Promise<T>,
  inputs: readonly unknown[],
  period: number,
  sizeOf: (value: T) => number = () => 0,
): LoadResult<T> {
  const [state, setState] = useState<LoadResult<T>>({});
  useEffect(() => {
    const controller = new AbortController();
    const { signal } = controller;
    const poll = async () => {
      while (!signal.aborted) {
        let size = 0;
        await load(signal).then(
          (value) => {
            size = sizeOf(value);
            if (!signal.aborted) setState({ value });
          },
          (problem) => signal.aborted || setState((before) => ({ ...before, problem })),
        );
        await Promise.all([pause(period), pauseFor(size)]);
        await untilVisible(signal);
      }
    };
    void poll();
    return () => {
      controller.abort();
      setState({});
    };
  }, inputs);
  return state;
}

/** The Accept header for a list with only the objects' metadata. */
export const METADATA_LIST = "application/json;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io";

export interface ListQuery {
  labelSelector?: string;
  fieldSelector?: string;
  limit?: string;
}

/** @param collection the path of a kind's objects */
export async function list<T>(
  collection: string,
  query: ListQuery,
  signal?: AbortSignal,
): Promise<T[]> {
  const params = Object.entries(query).filter(([, value]) => value);
  return (
    (
      await getJson<{ items: T[] | null }>(`${collection}?${new URLSearchParams(params)}`, {
        signal,
      })
    ).items ?? []
  );
}

/**
 * The polling interval for related objects, such as the pods on a Deployment's page, in
 * milliseconds.
 */
const RELATED_PERIOD = 3000;

/**
 * Polls the objects of a kind. The list is empty without a query, or if the cluster does not serve
 * the kind.
 */
export function useList<T>(
  id: string,
  namespace: string | undefined,
  query: ListQuery | undefined,
): LoadResult<T[]> {
  const kind = useKinds().find((one) => one.id === id);
  const load = async (signal: AbortSignal) =>
    kind && query ? list<T>(pathOf(kind, namespace), query, signal) : [];
  return usePolled(
    load,
    [kind, namespace, JSON.stringify(query)],
    RELATED_PERIOD,
    (items) => items.length,
  );
}
