/** The last lines of a container's log. */
import { useEffect, useState } from 'preact/hooks';
import { request } from '../client/call.ts';
import { plainText } from './plain-text.ts';

const lines = 5;

export function LogTail(props: { namespace: string; pod: string; container: string; previous: boolean }) {
  const { namespace, pod, container, previous } = props;
  const [text, setText] = useState('');
  useEffect(() => {
    const end = new AbortController();
    const query = new URLSearchParams({ container, tailLines: String(lines), ...(previous && { previous: 'true' }) });
    request(`/api/v1/namespaces/${namespace}/pods/${pod}/log?${query}`, { signal: end.signal, accept: '*/*' })
      .then((response) => response.text())
      // A container that never ran has no log, and the user may lack permission.
      .then(setText, () => setText(''));
    return () => end.abort();
  }, [namespace, pod, container, previous]);
  return text ? <pre class="log">{plainText(text)}</pre> : null;
}
