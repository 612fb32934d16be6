/** A power cut, as a client of the public address sees it. */
import * as assert from 'uvu/assert';
import type { Lab } from '../../support/lab.ts';
import { type Request, requestsDuring, type Site } from '../ingress-addresses/requests.ts';
import type { Data } from './data.ts';
import type { Hosts } from './hosts.ts';
import { hostOf, ips } from './objects.ts';
import type { Target } from './target.ts';

function publicSite({ lan, trustFile }: Target): Site {
  return { network: lan, trustFile, host: hostOf('public'), urls: [`https://${ips.public}/`] };
}

const hasFailed = ({ outcome }: Request): boolean => outcome !== '200';

/** Cuts off the node with the public address. The other two must serve all data. */
export async function cutPower(lab: Lab, hosts: Hosts, target: Target, data: Data): Promise<void> {
  const peer = await hosts.holderOf(ips.public);
  const role = (await lab.leader()) === peer.number ? 'the leader' : 'a follower';
  let cutMs = 0;
  const requests = await requestsDuring(publicSite(target), async () => {
    await hosts.cutPower(peer, () => {
      cutMs = Date.now();
    });
    await target.assertData(data);
  });

  const later = requests.filter(({ beganMs }) => beganMs > cutMs);
  const first = later.find((request) => !hasFailed(request));
  assert.ok(first, 'the public address answers again');
  console.log(`the public address answered ${first.endedMs - cutMs} ms after the power cut of ${role} (the aim is 5000 ms)`);
  for (const { beganMs, outcome } of later.filter(hasFailed))
    console.log(`  a request at ${beganMs - cutMs} ms failed: ${outcome}`);

  await hosts.boot(peer);
  await target.healthy();
}
