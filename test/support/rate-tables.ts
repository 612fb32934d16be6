import { HaproxySession } from '../../src/network/ingress/haproxy-session.ts';
import { until } from './until.ts';

/** After a reload, the old haproxy sends its counts while the new one already serves. `marker`: a backend that only the new one has. */
export const countsPassedOn = (socket: string, marker: string): Promise<boolean> =>
  until('the new haproxy has the counts', async () => {
    using session = new HaproxySession(socket);
    return (await session.request('show backend')).includes(marker) && /used:[1-9]/.test(await session.request('show table'));
  });
