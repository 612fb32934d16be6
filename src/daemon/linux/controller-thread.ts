/** The controller thread. It has its own heap, so its work and garbage collection never stall the thread that serves the API. */

import { parentPort, workerData } from 'node:worker_threads';
import { assert } from '../../lib/assert.ts';
import { createLogger } from '../../lib/logging/logger.ts';
import { describeWork } from '../../lib/process/thread-stack.ts';
import { WorkTrail } from '../../lib/process/work-trail.ts';
import { systemRandom } from '../../lib/random.ts';
import { systemClock } from '../../lib/time/clock.ts';
import { currentWork } from '../../machinery/client/loop-progress.ts';
import { startControllerManager } from '../leader/controller-manager.ts';
import type { ControllerManagerOptions } from '../leader/controller-protocol.ts';

assert(parentPort, 'controllers must run in a worker thread');
const options = workerData as ControllerManagerOptions;
const logger = createLogger('node', options.logLevel).child({ node: options.nodeName });
describeWork(currentWork);
const trail = options.trailFile === undefined ? undefined : new WorkTrail(options.trailFile, systemClock, logger);
// The thread ends by termination.
const { signal } = new AbortController();
startControllerManager(parentPort, options, { clock: systemClock, random: systemRandom, logger, signal, trail });
