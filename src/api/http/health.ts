/**
 * Serves `/livez`, `/readyz` and `/healthz`: all checks together, or a single one (`/readyz/quorum`). `?verbose` lists them,
 * `?exclude=NAME` skips one. The reason of a failure is shown only to users who may read that check.
 */
import type { WatchedPart } from '../../lib/process/watchdog.ts';
import type { Exchange } from '../requests/exchange.ts';

export interface HealthCheck {
  name: string;
  /** Why the check fails; undefined when it passes. */
  failure(): Promise<string | undefined>;
  /** Shown in the list beside `ok`. */
  note?: string;
}

export const ping: HealthCheck = { name: 'ping', failure: async () => undefined };

export function partCheck({ name, ageMs, ageMsMax, at }: WatchedPart): HealthCheck {
  const note = `last progress ${Math.floor(ageMs / 1000)} s ago`;
  const failure = ageMs < ageMsMax ? undefined : `${note}${at === undefined ? '' : `, at ${at}`}`;
  return { name, failure: async () => failure, note };
}

/** `path` is without its first slash. False when there is no such check. */
export async function serveHealth(exchange: Exchange, path: string, checks: readonly HealthCheck[]): Promise<boolean> {
  const [root = ''] = path.split('/', 1);
  const name = path.slice(root.length + 1);
  if (name === '') await sendAll(exchange, root, checks);
  else {
    const check = checks.find((candidate) => candidate.name === name);
    if (!check) return false;
    const failure = await check.failure();
    await sendText(exchange, failure === undefined ? 'ok' : `internal server error: ${failure}\n`, failure !== undefined);
  }
  return true;
}

async function sendAll(exchange: Exchange, root: string, checks: readonly HealthCheck[]): Promise<void> {
  const { query } = exchange;
  const excluded = new Set(query.getAll('exclude').filter((name) => name !== ''));
  const requests = checks.filter(({ name }) => !excluded.has(name));
  const failed = new Set<string>();
  await Promise.all(
    requests.map(async ({ name, failure }) => {
      if ((await failure()) !== undefined) failed.add(name);
    }),
  );
  const lines = checks.map(({ name, note }) => {
    if (excluded.has(name)) return `[+]${name} excluded: ok`;
    return failed.has(name) ? `[-]${name} failed: reason withheld` : `[+]${name} ok${note === undefined ? '' : `, ${note}`}`;
  });
  const unknown = [...excluded].filter((name) => !checks.some((check) => check.name === name));
  if (unknown.length > 0) {
    const names = unknown.sort().map((name) => JSON.stringify(name));
    lines.push(`warn: some health checks cannot be excluded: no matches for ${names.join(',')}`);
  }
  const isFailed = failed.size > 0;
  const text = `${lines.join('\n')}\n${root} check ${isFailed ? 'failed' : 'passed'}\n`;
  await sendText(exchange, isFailed || query.has('verbose') ? text : 'ok', isFailed);
}

async function sendText(exchange: Exchange, text: string, isFailed: boolean): Promise<void> {
  exchange.setHeader('x-content-type-options', 'nosniff');
  await exchange.send(isFailed ? 500 : 200, 'text/plain; charset=utf-8', Buffer.from(text));
}
