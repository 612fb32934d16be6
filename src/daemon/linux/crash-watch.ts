/** Finds what the daemon has crashed on. The first crash starts a trail, and the second one blames what the trail names. */
import type { Crashes, SkippedInput } from '../../cluster/problems/index.ts';
import type { NodePaths } from '../../config/config.ts';
import { recordCrashes, takeCrash } from '../../data-dir/linux/crash-file.ts';
import type { Files } from '../../host/host.ts';
import { list, object, string } from '../../lib/files/shape.ts';
import { parseDisposable } from '../../lib/files/stored-file.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { takeTrail, WorkTrail } from '../../lib/process/work-trail.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { version as release } from '../../lib/version.ts';
import type { ControllerRunner } from '../leader/controller-protocol.ts';
import { tracingCrashes } from './controller-crashes.ts';

export interface CrashWatchOptions {
  paths: NodePaths;
  files: Files;
  controllerRunner: ControllerRunner;
  clock: Clock;
  logger: Logger;
}

export interface CrashWatch {
  parts: { crashes: Crashes; controllerRunner: ControllerRunner };
  close(): void;
}

const inputShape = object({ id: string, version: string, release: string });

/** The caller holds the lock of the data directory. */
export function watchCrashes({ paths, files, controllerRunner, clock, logger }: CrashWatchOptions): CrashWatch {
  const thread = takeCrash(paths.crashFile);
  const last = takeTrail<SkippedInput>(paths.mainTrail, inputShape);
  const culprit = thread === 'main' || thread === 'unknown' ? last : undefined;
  let blamed = parseDisposable<SkippedInput[]>(files.read(paths.blamedInputs), list(inputShape)) ?? [];

  if (culprit) {
    logger.error({ code: 'InputBlamed', input: culprit.id }, 'the daemon has crashed again: skipping the input that it was at');
    blamed = [...blamed.filter(({ id }) => id !== culprit.id), culprit];
    try {
      files.write(paths.blamedInputs, JSON.stringify(blamed));
    } catch (error) {
      logger.warn({ error }, 'failed to save the skipped input: the next daemon may crash on it again');
    }
  } else if (thread) logger.warn({ code: 'DaemonCrashed' }, 'the previous daemon has crashed: tracing the work on stored input');

  const trail = thread && new WorkTrail(paths.mainTrail, clock, logger);
  const stopRecording = recordCrashes(paths.crashFile, logger);
  const haveControllersCrashed = thread === 'other' || (thread === 'unknown' && !culprit);
  return {
    parts: {
      crashes: {
        blamed: () => blamed,
        forget() {
          files.remove(paths.blamedInputs);
          blamed = [];
        },
        trace: (input, task) => (trail ? trail.run(() => ({ id: input.id, version: input.version(), release }), task) : task()),
      },
      controllerRunner: tracingCrashes(controllerRunner, { path: paths.controllerTrail, haveControllersCrashed, clock }),
    },
    close() {
      stopRecording();
      trail?.close();
    },
  };
}
