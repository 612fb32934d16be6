/** Processors of their own for real containers. Needs two processors. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { parseList } from '../../../src/agent/host/processors.ts';
import type { PodSpec } from '../../../src/machinery/types.ts';
import { image, Lab, until } from './support/lab.ts';

const test = suite('cpu manager');
let lab: Lab;
test.before(async () => {
  lab = await Lab.open({ cpuManager: 'static' });
});
test.after(() => lab.close());

const amounts = { cpu: '1', memory: '32Mi' };
const spec = (resources: object): PodSpec => ({
  containers: [{ name: 'main', image, command: ['sleep', '1000'], resources }],
});
const processorsOf = async (pod: string) =>
  parseList((await lab.shell(pod, 'grep Cpus_allowed_list /proc/self/status')).split(':')[1]!);

test('a container keeps its processor to itself, over restarts of the agent and until the configuration changes', async () => {
  await lab.createPod('shared', spec({}));
  await lab.running('shared');
  const all = await processorsOf('shared');
  await lab.createPod('own', spec({ requests: amounts, limits: amounts }));
  await lab.running('own');
  const own = await processorsOf('own');
  const others = all.filter((id) => !own.includes(id));
  assert.is(own.length, 1);
  assert.equal(await processorsOf('shared'), others, 'also one that ran before');
  const told = lab.events.find(({ reason }) => reason === 'ExclusiveCPUs');
  assert.is(told?.message, `Exclusive CPUs assigned: main has ${own}`);

  await lab.stopAgent();
  await lab.startAgent();
  await lab.createPod('late', spec({}));
  await lab.running('late');
  assert.equal([await processorsOf('own'), await processorsOf('shared'), await processorsOf('late')], [own, others, others]);

  await lab.deletePod('own');
  await until('the others have it back', async () => (await processorsOf('late')).length === all.length);

  await lab.createPod('own', spec({ requests: amounts, limits: amounts }));
  await lab.running('own');
  await lab.stopAgent();
  lab.options.cpuManager = 'none';
  await lab.startAgent();
  assert.equal([await processorsOf('own'), await processorsOf('shared')], [all, all], 'nothing need be drained');
});

test.run();
