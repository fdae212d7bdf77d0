// The thread of contract.ts.
declare const self: Worker;

self.onmessage = ({ data }: MessageEvent<Int32Array | null>) => {
  if (!data) throw new Error("no memory was shared");
  data[0] = 42;
  postMessage("done");
};

export {};
