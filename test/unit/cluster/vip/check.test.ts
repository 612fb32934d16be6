import * as assert from 'uvu/assert';
import { vipProblem } from '../../../../src/cluster/vip/check.ts';
import { test } from '../../../support/uvu.ts';

test("a subnet's network and broadcast addresses cannot be the VIP", async () => {
  const subnets = ['192.0.2.0/25', '198.51.100.0/31', '2001:db8::/64'].map((range) => ({ device: 'eth0', range }));
  const network = { addresses: () => [], subnets: () => subnets };
  const assigner = { linkTo: async () => ({}), responderOf: async () => undefined };
  const problemOf = (ip: string) => vipProblem(ip, { nodeName: 'one', members: [], network, assigner } as never);
  for (const ip of ['192.0.2.0', '192.0.2.127']) assert.equal(await problemOf(ip), { type: 'reserved', network: '192.0.2.0/25' });
  for (const ip of ['192.0.2.1', '192.0.2.126', '198.51.100.1', '2001:db8::5']) assert.is(await problemOf(ip), undefined);
});

test.run();
