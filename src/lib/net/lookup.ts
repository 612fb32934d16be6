/**
 * Resolves host names with the C library, so that /etc/hosts, search domains and all sources of nsswitch.conf apply.
 *
 * Such a lookup cannot be cancelled, and Node.js runs only two at a time in a process. With a slow name server, abandoned lookups
 * would fill its queue until every new one times out. So callers share the lookup of a name, a thread runs only one itself, and
 * the others go to a process that can be killed. Results are not cached.
 */
import dns, { type LookupAddress } from 'node:dns';
import type { LookupFunction } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { SharedWork } from '../async/shared-work.ts';
import { LookupProcess } from './lookup-process.ts';

const options = { all: true, hints: dns.ADDRCONFIG } as const;
/** How long a lookup waits for its turn in this thread. With a healthy name server that suffices, and no process starts. */
const turnMsMax = 100;

const lookups = new SharedWork<LookupAddress[]>();
/** Resolves when the lookup that this thread runs has ended. */
let running: Promise<void> | undefined;
let overflow: LookupProcess | undefined;

/** Rejects with the errors of `dns.lookup`, or with the signal's reason. */
export function lookUp(name: string, signal: AbortSignal): Promise<LookupAddress[]> {
  return lookups.run(name, signal, async (wanted) => {
    const late = running && sleep(turnMsMax, 'late');
    while (running && (await Promise.race([running, late])) !== 'late');
    wanted.throwIfAborted();
    if (!running) return inThisThread(name);

    if (!overflow || overflow.hasEnded) overflow = new LookupProcess();
    // Without the process, as when memory is short, a late response is better than none.
    return (await overflow.lookUp(name, options, wanted)) ?? dns.promises.lookup(name, options);
  });
}

/** For the `lookup` option of node:net. */
export function lookupUntil(signal: AbortSignal): LookupFunction {
  return (name, { all }, done) => {
    lookUp(name, signal).then(
      (addresses) => (all ? done(null, addresses) : done(null, addresses[0]!.address, addresses[0]!.family)),
      (error) => done(error, []),
    );
  };
}

function inThisThread(name: string): Promise<LookupAddress[]> {
  const addresses = dns.promises.lookup(name, options);
  const release = () => {
    running = undefined;
  };
  running = addresses.then(release, release);
  return addresses;
}
