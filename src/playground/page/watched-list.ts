import { useLayoutEffect, useState } from "preact/hooks";
import type { KubeObject } from "../../api/object.ts";
import { getJson, jsonLines, pause, stream } from "../../console/page/client/api.ts";
import { toast } from "../../console/page/ui/open-work.ts";

/** Milliseconds. */
const RETRY_DELAY = 2000;

/**
 * Lists a collection and watches it until the server ends the watch. Calls `onChange` with the
 * objects by UID.
 */
async function listAndWatch<T extends KubeObject>(
  path: string,
  signal: AbortSignal,
  onChange: (objects: ReadonlyMap<string, T>) => void,
): Promise<void> {
  const { items, metadata } = await getJson<{ items: T[]; metadata: { resourceVersion: string } }>(
    path,
    { signal },
  );
  const objects = new Map(items.map((object) => [object.metadata.uid!, object]));
  onChange(objects);
  const response = await stream(`${path}?watch=1&resourceVersion=${metadata.resourceVersion}`, {
    signal,
  });
  for await (const { type, object } of jsonLines<{ type: string; object: T }>(response)) {
    if (type === "ERROR") return;
    if (type === "DELETED") objects.delete(object.metadata.uid!);
    else objects.set(object.metadata.uid!, object);
    onChange(objects);
  }
}

/**
 * Returns the current objects of a collection such as "/api/v1/pods". The component renders at most
 * once per animation frame.
 */
export function useWatchedList<T extends KubeObject>(path: string): readonly T[] {
  const [list, setList] = useState<readonly T[]>([]);
  useLayoutEffect(() => {
    const controller = new AbortController();
    const { signal } = controller;
    let frame = 0;
    const scheduleRender = (objects: ReadonlyMap<string, T>): void => {
      cancelAnimationFrame(frame);
      frame = requestAnimationFrame(() => setList([...objects.values()]));
    };
    const watchUntilAborted = async (): Promise<void> => {
      while (!signal.aborted)
        await listAndWatch(path, signal, scheduleRender).catch(({ message }: Error) => {
          if (!signal.aborted) toast.set({ text: `Failed to watch ${path}: ${message}` });
          return pause(RETRY_DELAY);
        });
    };
    void watchUntilAborted();
    return () => controller.abort();
  }, [path]);
  return list;
}
