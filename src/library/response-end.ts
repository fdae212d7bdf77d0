/**
 * Returns a copy of the response. Calls `onEnd` once: when the body has been read or has failed, or
 * when the client has left.
 */
export function onResponseEnd(
  response: Response,
  signal: AbortSignal,
  onEnd: () => void,
): Response {
  const reader = response.body?.getReader();
  if (!reader) {
    onEnd();
    return response;
  }
  // The reader also closes when it is canceled, and then the server releases what the request held.
  const cancel = (reason?: unknown): Promise<void> => reader.cancel(reason).catch(() => undefined);
  const onAbort = (): void => void cancel(signal.reason);
  if (signal.aborted) onAbort();
  signal.addEventListener("abort", onAbort);
  void reader.closed
    .catch(() => undefined)
    .then(() => {
      signal.removeEventListener("abort", onAbort);
      onEnd();
    });
  const body = new ReadableStream<Uint8Array>({
    async pull(controller) {
      const { value, done } = await reader.read();
      if (done) controller.close();
      else controller.enqueue(value);
    },
    cancel,
  });
  return new Response(body, response);
}
