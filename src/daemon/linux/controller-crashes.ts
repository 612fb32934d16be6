/** Finds the key on which the controller thread crashes. It is then quarantined like one on which a controller hangs. */
import { errorMessage } from '../../lib/errors.ts';
import { object, string } from '../../lib/files/shape.ts';
import { NodeError } from '../../lib/node-error.ts';
import { takeTrail, trailMs } from '../../lib/process/work-trail.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { Work } from '../../machinery/client/loop-progress.ts';
import type { ControllerRunner } from '../leader/controller-protocol.ts';

interface Options {
  /** The file of the thread's trail. */
  path: string;
  /** The thread has taken the previous daemon with it. */
  haveControllersCrashed: boolean;
  clock: Clock;
}

const workShape = object({ loop: string, key: string });

/** After a crash, threads keep a trail. A crash that it explains is reported as NodeError 'LoopsStandStill'. */
export function tracingCrashes(runner: ControllerRunner, { path, haveControllersCrashed, clock }: Options): ControllerRunner {
  let crashedMs = haveControllersCrashed ? clock.monotonicMs() : Number.NEGATIVE_INFINITY;
  const last = takeTrail<Work>(path, workShape);
  /** Only a leader can quarantine it, so it waits for this node's next term. */
  let unreported = haveControllersCrashed ? last : undefined;

  return (options, onExit) => {
    const isTraced = clock.monotonicMs() - crashedMs < trailMs;
    if (unreported && isTraced) {
      const work = unreported;
      unreported = undefined;
      throw crashError(work, 'out of memory');
    }

    let hasEnded = false;
    const thread = runner({ ...options, trailFile: isTraced ? path : undefined }, (error) => {
      if (hasEnded) return;
      hasEnded = true;
      crashedMs = clock.monotonicMs();
      const work = isTraced ? takeTrail<Work>(path, workShape) : undefined;
      onExit(work ? crashError(work, errorMessage(error)) : error);
    });
    return {
      ...thread,
      async stop() {
        hasEnded = true;
        await thread.stop();
        if (isTraced) takeTrail(path, workShape);
      },
    };
  };
}

function crashError(work: Work, why: string): NodeError {
  return new NodeError('LoopsStandStill', `the controllers crashed again: ${why} (${work.loop}, working on ${work.key})`, {
    work,
  });
}
