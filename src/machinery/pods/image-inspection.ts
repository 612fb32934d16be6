/** How `kontiki compose up` queries a node about an image: with a pod that never starts a container. Pure. */
import { isObject } from '../../lib/collections/json.ts';

/** The agent pulls the image of a pod with this annotation, and reports in the container's status. */
export const inspectImageAnnotation = 'kontiki.io/inspect-image';
/** Without it, a node of 1.3.0 reports only the array of `VOLUME`s. */
export const fullReportAnnotation = 'kontiki.io/inspect-image-report';
/** The waiting reason whose message is the report, as JSON. */
export const imageInspectedReason = 'ImageInspected';

export interface ImageReport {
  paths: string[];
  /** Omitted if unknown. */
  healthcheck?: Healthcheck | undefined;
  /** The TCP ports of its `EXPOSE`. */
  ports?: number[] | undefined;
  /** What a container's `imageID` may be: the image's digests, then its ID. */
  ids?: string[];
}

/** An image's `HEALTHCHECK`. Omitted fields have Docker's defaults. */
export interface Healthcheck {
  /** Starts with `CMD`, `CMD-SHELL` or `NONE`. Empty: there is none. */
  test: string[];
  /** The image's `SHELL`, which runs a `CMD-SHELL` test. */
  shell?: string[];
  intervalMs?: number;
  timeoutMs?: number;
  retries?: number;
  /** Omitted if unknown. */
  startPeriodMs?: number;
}

/** Reads `Healthcheck` of an image's configuration, which has its durations in nanoseconds. */
export function healthcheckOf(config: unknown, shell: string[] = []): Healthcheck {
  const { Test, Interval, Timeout, Retries, StartPeriod } = isObject(config) ? config : {};
  const isSet = (value: unknown): value is number => typeof value === 'number' && value > 0;
  return {
    test: Array.isArray(Test) ? Test.filter((word) => typeof word === 'string') : [],
    ...(shell.length > 0 && { shell }),
    ...(isSet(Interval) && { intervalMs: Interval / 1e6 }),
    ...(isSet(Timeout) && { timeoutMs: Timeout / 1e6 }),
    ...(isSet(Retries) && { retries: Retries }),
    ...(isObject(config) && { startPeriodMs: isSet(StartPeriod) ? StartPeriod / 1e6 : 0 }),
  };
}
