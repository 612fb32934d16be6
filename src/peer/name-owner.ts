/** Finds the member behind the DNS name that this node was joined by. Its link then follows that name to a new IP address. */
import { RepeatingTask } from '../lib/async/repeating-task.ts';
import { errorMessage } from '../lib/errors.ts';
import type { Logger } from '../lib/logging/logger.ts';
import { type Clock, timeoutSignal } from '../lib/time/clock.ts';
import { encodePeerRequest } from '../rpc/peer-requests.ts';
import type { Transport } from '../transport/types.ts';
import type { LearnedAddresses } from './learned-addresses.ts';

const intervalMs = 30_000;
const requestTimeoutMs = 5_000;

interface NameOwnerOptions {
  learned: LearnedAddresses;
  transport: Pick<Transport, 'request' | 'connected'>;
  onFound(): void;
  clock: Clock;
  logger: Logger;
}

export function nameOwnerSearch({ learned, transport, onFound, clock, logger }: NameOwnerOptions): RepeatingTask {
  async function run(signal: AbortSignal): Promise<void> {
    const { name, nameOwner } = learned;
    // Without any link, the name may lead to another member by now.
    if (name === undefined || (nameOwner !== undefined && transport.connected().length > 0)) return;

    const { from } = await transport.request(
      name,
      encodePeerRequest({ type: 'hello' }),
      timeoutSignal(clock, requestTimeoutMs, signal),
    );
    learned.nameOwner = from;
    onFound();
  }

  const onError = (error: unknown) => logger.debug({ error: errorMessage(error) }, 'no member responds at the name of --join');
  return new RepeatingTask({ health: undefined, clock, intervalMs, run, onError });
}
