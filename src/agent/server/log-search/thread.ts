/** The entry point of the thread that runs one search. */
import { constants, getPriority, setPriority } from 'node:os';
import { parentPort, workerData } from 'node:worker_threads';
import { type SearchJob, searchFiles } from './search.ts';

// On Linux this concerns only the calling thread.
setPriority(Math.max(getPriority(), constants.priority.PRIORITY_BELOW_NORMAL));
parentPort!.postMessage(await searchFiles(workerData as SearchJob));
