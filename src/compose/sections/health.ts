/** `healthcheck` as a readiness probe: like Compose, it restarts nothing. */
import { durationMs } from '../../machinery/duration.ts';
import type { Container } from '../../machinery/types.ts';
import { fieldsOf, isText, isTrue, itemsOf, numberOf, stringOf, type Value, wordOf } from '../value.ts';
import { literal } from './environment.ts';
import { type Scope, tellOthers } from './scope.ts';

const read = ['test', 'interval', 'timeout', 'retries', 'start_period', 'start_interval', 'disable'];
/** Compose asks every 30 s from the start. Whoever waits for a new pod should not wait for that long. */
const periodSecondsMax = 5;

export function healthOf(scope: Scope): Pick<Container, 'readinessProbe'> {
  const check = scope.fields.get('healthcheck');
  const of = fieldsOf(check);
  const command = isTrue(of.get('disable')) ? undefined : testOf(of.get('test'));
  tellOthers(scope, check, 'healthcheck', read);
  if (!command) return {};
  const interval = secondsOf(of.get('interval')) ?? 30;
  const periodSeconds = Math.min(interval, periodSecondsMax);
  const retries = numberOf(of.get('retries')) ?? 3;
  return {
    readinessProbe: {
      exec: { command },
      periodSeconds,
      timeoutSeconds: secondsOf(of.get('timeout')) ?? 30,
      // The probe may fail as long as Compose takes to call it unhealthy.
      failureThreshold: Math.max(1, Math.ceil((retries * interval) / periodSeconds)),
    },
  };
}

function testOf(value: Value | undefined): string[] | undefined {
  if (value === undefined) return undefined;
  const shell = (text: string) => ['/bin/sh', '-c', literal(text)];
  if (isText(value)) return shell(stringOf(value));
  const [kind, ...words] = itemsOf(value).map(stringOf);
  if (kind === 'CMD-SHELL') return shell(words.join(' '));
  return kind === 'CMD' && words.length > 0 ? words.map(literal) : undefined;
}

/** Whole ones, at least one. */
export function secondsOf(value: Value | undefined): number | undefined {
  const word = wordOf(value);
  if (word === undefined) return undefined;
  return Math.max(1, Math.ceil((/^\d+$/.test(word) ? Number(word) * 1000 : durationMs(word)) / 1000));
}
