/** Polls an endpoint while a view shows it. */

import { useEffect, useState } from 'preact/hooks';
import type { KeyCodec } from '../../lib/text/key-codec.ts';
import { call, ServerFailure } from './call.ts';
import { nodeState } from './connection.ts';

export interface PollState<T> {
  result?: T;
  failure?: string;
  again(): void;
}

/** A read that takes a POST. */
interface Posted {
  path: string | undefined;
  body: string;
}

/** The retry delay when no server responds. */
const retryMs = 1_000;

/** `everyMs` 0 fetches once. A polled response describes the present, so it is dropped when the node's state changes, or two polls fail. */
export function usePolled<T>(request: string | Posted | undefined, everyMs = 0, codec?: KeyCodec<T>): PollState<T> {
  const { path, body } = typeof request === 'object' ? request : { path: request, body: undefined };
  const [state, setState] = useState<{ key?: string; result?: T; failure?: string }>({});
  const key = `${everyMs > 0 && nodeState.value} ${path}`;
  const [round, setRound] = useState(0);
  useEffect(() => {
    if (path === undefined) return;
    const end = new AbortController();
    let timer: number | undefined;
    let failures = 0;
    const poll = async () => {
      let nextMs = document.hidden ? everyMs * 5 : everyMs;
      try {
        const result = await call<T>(path, { signal: end.signal, ...(body && { method: 'POST', body }) });
        setState({ key, result: codec ? codec.decode<T>(result) : result });
        failures = 0;
      } catch (error) {
        if (end.signal.aborted) return;
        if (error instanceof ServerFailure && error.code !== 429) setState({ key, failure: error.message });
        else {
          if (everyMs > 0 && ++failures === 2) setState({ key });
          nextMs ||= retryMs;
        }
      }
      if (nextMs > 0 && !end.signal.aborted) timer = setTimeout(poll, nextMs);
    };
    void poll();
    return () => {
      end.abort();
      clearTimeout(timer);
    };
  }, [key, body, everyMs, codec, round]);
  const isCurrent = state.key === key;
  return {
    ...(isCurrent && state.result !== undefined && { result: state.result }),
    ...(isCurrent && state.failure !== undefined && { failure: state.failure }),
    again: () => setRound((count) => count + 1),
  };
}
