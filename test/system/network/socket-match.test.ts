/** Services on a kernel without the nftables `socket` expression, simulated by an executor that rejects it. */
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import type { Executor } from '../../../src/host/executor.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { lacksSocketMatch } from '../../../src/network/pod/nftables/socket-match.ts';
import { createPodNetwork } from '../../../src/network/pod/pod-network.ts';
import { test } from '../../support/uvu.ts';
import { EchoPeers } from './programs.ts';
import { TestNodes } from './test-hosts.ts';

test('a Service answers without the socket expression', async () => {
  const [nodes, speakers] = [new TestNodes(), new EchoPeers()];
  try {
    const node = (await nodes.make(1))[0]!;
    assert.not.ok(await lacksSocketMatch(node.executor));
    const run: Executor['run'] = async (command, args, options) =>
      command === 'nft' && `${args} ${options?.stdin}`.includes('socket wildcard')
        ? { exitCode: 1, signal: undefined, stdout: '', stderr: 'Error: Could not process rule: No such file or directory' }
        : node.executor.run(command, args, options);
    const executor = { run, check: node.executor.check.bind(node.executor) } as Executor;
    const network = createPodNetwork({ dataDir: join(nodes.dir, 'data-1'), executor, logger: silentLogger });
    await network.start(node.podCidr, node.nodeIp);
    const pod = nodes.pod('web');
    const { ip } = await network.attach('web', pod);
    await speakers.add(pod, 'web', 80);
    await network.setServices([{ ip: '10.43.0.2', protocol: 'tcp', port: 80, backends: [{ ip, port: 80 }] }], ['10.43.0.0/16']);
    assert.match((await speakers.request(node.netnsFile, '10.43.0.2', 80))[0] ?? '', /^web /);
  } finally {
    await speakers.end();
    await nodes.remove();
  }
});

test.run();
