// Keeps the diagnosis of a namespace up to date.
import { useLayoutEffect, useState } from "preact/hooks";
import { Observer } from "../../../client/observer.ts";
import { getJson, maxStreams, pause, request } from "./api.ts";
import { type Diagnosis, diagnoseListings, sourcesOf } from "./applications.ts";
import { useKinds } from "./discover.ts";
import { followListing, listSource, type Source } from "./listing.ts";
import { untilVisible } from "./objects.ts";

/** Milliseconds in which changes are gathered. */
const BATCH_DELAY = 200;
/** Milliseconds. Sockets cannot be watched, and policies depend on other namespaces. */
const REFRESH_PERIOD = 5000;

async function follow(
  sources: readonly Source[],
  namespace: string,
  signal: AbortSignal,
  show: (diagnosis: Diagnosis) => void,
): Promise<void> {
  const listings = await Promise.all(sources.map((source) => listSource(source, signal)));
  const observer = new Observer({
    raw: (path) => getJson(path, { signal }),
    async post(path, message) {
      const body = JSON.stringify(message);
      return (
        await request(path, { method: "POST", type: "application/json", body, signal })
      ).json();
    },
  });
  let changed = Promise.withResolvers<void>();
  const update = async (): Promise<void> => {
    const diagnosis = await diagnoseListings([...listings], namespace, observer);
    if (!signal.aborted) show(diagnosis);
  };
  await update();
  // Opening the watches must not delay the first picture.
  await pause(BATCH_DELAY);

  const mayWatch = sources.length <= maxStreams();
  for (const [index, first] of listings.entries())
    void followListing(first, { signal, mayWatch }, (listing) => {
      listings[index] = listing;
      changed.resolve();
    });
  for (let took = 0; ;) {
    await Promise.race([changed.promise, pause(REFRESH_PERIOD)]);
    // A large cluster that never rests must leave the page time for the user.
    await pause(Math.max(BATCH_DELAY, 3 * took));
    await untilVisible(signal);
    if (signal.aborted) return;
    changed = Promise.withResolvers<void>();
    const startedAt = performance.now();
    await update();
    took = Math.min(performance.now() - startedAt, REFRESH_PERIOD);
  }
}

/** @param further the IDs of more kinds for the snapshot, such as "nodes" */
export function useLiveDiagnosis(
  namespace: string,
  further: readonly string[] = [],
): Diagnosis | undefined {
  const sources = sourcesOf(useKinds(), namespace, further);
  const [state, setState] = useState<Diagnosis | Error>();
  useLayoutEffect(() => {
    const controller = new AbortController();
    follow(sources, namespace, controller.signal, setState).catch(setState);
    return () => controller.abort();
  }, [namespace, sources.map(({ kind }) => kind.id).join()]);
  if (state instanceof Error) throw state;
  return state?.observed.snapshot.namespace === namespace ? state : undefined;
}
