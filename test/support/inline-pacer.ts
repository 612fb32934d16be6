/** A pacer that runs every parser on the calling thread: a manual clock does not wait for another, and its CPU time would not count. */
import type { Pacer } from '../../src/machinery/manifests/pacer.ts';

export const inlinePacer: Pacer = {
  pause: async () => {},
  run: async (parser, request) => parser.parse(request),
};
