/** `healthcheck` and the image's `HEALTHCHECK` as a readiness probe: like Compose, it restarts nothing. */

import type { Container } from '../../machinery/kinds/types.ts';
import { commandFromVariables } from '../../machinery/pods/compose-options.ts';
import type { Healthcheck } from '../../machinery/pods/image-inspection.ts';
import { durationMs } from '../../machinery/values/duration.ts';
import { ComposeError } from '../errors.ts';
import { fieldsOf, isText, isTrue, itemsOf, numberOf, stringOf, type Value, wordOf } from '../value.ts';
import { literal } from './environment.ts';
import { at, reportField, reportUnknownKeys, type Scope } from './scope.ts';
import { isSecret, type SecretValues } from './secret-values.ts';

/** A probe starts unready and runs often, so the start interval has no effect. Only `up` needs the start period. */
const read = ['test', 'interval', 'timeout', 'retries', 'start_period', 'start_interval', 'disable'];
/** Compose checks every 30 s from the start, which is too long to wait for a new pod. */
const periodSecondsMax = 5;

export const uninspected = "kontiki compose up reads the image's HEALTHCHECK, but it is not known here; set healthcheck.test";

const ofImage = ({ imageFacts }: Scope): Healthcheck | undefined => imageFacts.healthcheck;

function ownTest({ fields }: Scope): string[] {
  if (isTrue(at(fields, 'healthcheck', 'disable'))) return ['NONE'];
  const value = at(fields, 'healthcheck', 'test');
  if (value && isText(value)) return value.text ? ['CMD-SHELL', value.text] : [];
  const words = itemsOf(value).map(stringOf);
  return words[0] ? words : words.slice(1);
}

export function healthTestOf(scope: Scope): readonly string[] {
  const own = ownTest(scope);
  return own.length > 0 ? own : (ofImage(scope)?.test ?? []);
}

export function healthSource(scope: Scope): 'file' | 'image' | 'none' | 'unknown' {
  const own = ownTest(scope);
  const test = own.length > 0 ? own : ofImage(scope)?.test;
  if (!test) return 'unknown';
  return commandOf(test) ? (own.length > 0 ? 'file' : 'image') : 'none';
}

export function healthOf(scope: Scope, secrets: SecretValues): Pick<Container, 'readinessProbe'> {
  const check = scope.fields.get('healthcheck');
  const [of, image, own] = [fieldsOf(check), ofImage(scope), ownTest(scope)];
  reportUnknownKeys(scope, check, 'healthcheck', read);
  if (own.length > 0 && !['CMD', 'CMD-SHELL', 'NONE'].includes(own[0]!))
    reportField(scope, 'healthcheck', 'is ignored: the test must start with CMD, CMD-SHELL or NONE');
  if (healthSource(scope) === 'unknown') reportField(scope, 'healthcheck', `is ignored: ${uninspected}`);
  const command = commandOf(healthTestOf(scope), image?.shell);
  if (!command) return {};

  const hasSecret = itemsOf(of.get('test')).some((item) => isSecret(scope, item));
  const { interval, timeout, retries } = scheduleOf(scope);
  const periodSeconds = Math.min(interval, periodSecondsMax);
  return {
    readinessProbe: {
      exec: { command: hasSecret ? commandFromVariables(command.map((word) => secrets.word(word))) : command.map(literal) },
      periodSeconds,
      timeoutSeconds: timeout,
      // Tolerates failures for as long as Compose does before reporting unhealthy.
      failureThreshold: Math.max(1, Math.ceil((retries * interval) / periodSeconds)),
    },
  };
}

/** Durations are in seconds. */
export interface HealthTiming {
  startPeriod: number;
  interval: number;
  timeout: number;
  retries: number;
}

function scheduleOf(scope: Scope): Omit<HealthTiming, 'startPeriod'> {
  const [of, image] = [fieldsOf(scope.fields.get('healthcheck')), ofImage(scope)];
  const seconds = (key: string, ms = 30_000) => secondsOf(of.get(key)) ?? Math.ceil(ms / 1000);
  return {
    interval: seconds('interval', image?.intervalMs),
    timeout: seconds('timeout', image?.timeoutMs),
    retries: numberOf(of.get('retries')) || image?.retries || 3,
  };
}

/** Undefined without a health check, or if its start period is unknown. */
export function healthTimingOf(scope: Scope): HealthTiming | undefined {
  if (!commandOf(healthTestOf(scope))) return undefined;

  const image = ofImage(scope);
  const inheritedMs = image?.test.length ? image.startPeriodMs : 0;
  const startPeriod = secondsOf(at(scope.fields, 'healthcheck', 'start_period')) ?? (inheritedMs && inheritedMs / 1000);
  return startPeriod === undefined ? undefined : { ...scheduleOf(scope), startPeriod };
}

function commandOf([kind, ...words]: readonly string[], shell = ['/bin/sh', '-c']): string[] | undefined {
  if (words.length === 0) return undefined;
  // As in Docker, extra words become shell arguments.
  if (kind === 'CMD-SHELL') return [...shell, ...words];
  return kind === 'CMD' ? words : undefined;
}

/** Whole seconds, at least one. */
export function secondsOf(value: Value | undefined): number | undefined {
  const word = wordOf(value);
  if (value === undefined || word === undefined) return undefined;
  if (/^\d+$/.test(word)) return Math.max(1, Number(word));
  if (!/^(?:(?:\d+(?:\.\d*)?|\.\d+)(?:[wdhms]|[m\u00b5un]s))+$/.test(word))
    throw new ComposeError(value.location, `invalid duration "${word}": expected a value such as 1m30s`);
  const hours = word.replace(
    /(?<![\d.])([\d.]+)([wd])/g,
    (_, count: string, unit: string) => `${Number(count) * (unit === 'w' ? 168 : 24)}h`,
  );
  return Math.max(1, Math.ceil(durationMs(hours) / 1000));
}
