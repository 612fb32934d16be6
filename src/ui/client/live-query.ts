/** Live queries: the server resends the result whenever it changes. */

import { useEffect, useState } from 'preact/hooks';
import type { KeyCodec } from '../../lib/text/key-codec.ts';
import { request } from './call.ts';
import { nodeState } from './connection.ts';
import { linesOf } from './live.ts';
import { withQuery } from './pages.ts';
import type { PollState } from './polling.ts';
import { keepReconnecting } from './reconnect.ts';

/**
 * The live result at a path below `/kontiki/why`; a view need not poll or watch. The server shares one result among identical
 * queries. A result holds only for the node's state in which it came.
 */
export function useLiveQuery<T>(path: string | undefined, codec: KeyCodec<T>): Pick<PollState<T>, 'result' | 'failure'> {
  const [state, setState] = useState<{ key?: string; result?: T; failure?: string }>({});
  const key = `${nodeState.value} ${path}`;
  useEffect(() => {
    if (path === undefined) return;
    const end = new AbortController();
    const { signal } = end;
    keepReconnecting(signal, async (resumed) => {
      const { body } = await request(withQuery(path, { watch: 'true' }), { signal });
      for await (const line of linesOf(body as ReadableStream<Uint8Array>)) {
        setState({ key, result: codec.decode<T>(JSON.parse(line)) });
        resumed();
      }
    }).catch((error: Error) => signal.aborted || setState({ key, failure: error.message }));
    return () => end.abort();
  }, [key, codec]);
  const { result, failure } = state.key === key ? state : {};
  return { ...(result !== undefined && { result }), ...(failure !== undefined && { failure }) };
}
