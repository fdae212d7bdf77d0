// The browser or the worker's runtime chooses the version of HTTP.
export const http2Engine = undefined;
