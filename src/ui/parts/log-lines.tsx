import { useEffect, useRef } from 'preact/hooks';
import type { LogLine } from '../client/logs.ts';

/** Auto-scrolls while the user is at the end. */
export function LogLines({ lines, textOf }: { lines: readonly LogLine[]; textOf(line: LogLine): string }) {
  const box = useRef<HTMLPreElement>(null);
  const isAtEnd = useRef(true);
  useEffect(() => {
    if (isAtEnd.current && box.current) box.current.scrollTop = box.current.scrollHeight;
  }, [lines]);
  const onScroll = () => {
    const { scrollTop = 0, clientHeight = 0, scrollHeight = 0 } = box.current ?? {};
    isAtEnd.current = scrollTop + clientHeight > scrollHeight - 20;
  };
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: whoever has only a keyboard scrolls it
    <pre class="log whole" ref={box} onScroll={onScroll} tabIndex={0} role="log" aria-label="Log">
      {lines.map(textOf).join('\n')}
    </pre>
  );
}
