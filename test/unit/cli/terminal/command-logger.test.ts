import { globSync, readFileSync } from 'node:fs';
import * as assert from 'uvu/assert';
import { commandLogger } from '../../../../src/cli/terminal/command-logger.ts';
import type { Logger } from '../../../../src/lib/logging/logger.ts';
import { destroy } from '../../../../src/lib/removal.ts';
import { test } from '../../../support/uvu.ts';

function linesOf(log: (logger: Logger) => void): string[] {
  const lines: string[] = [];
  log(commandLogger({ write: (line) => lines.push(line) }));
  return lines;
}

test('warnings and errors are sentences, with their cause and fields', () => {
  const lines = linesOf((logger) => {
    logger.child({ part: 'cni' }).warn({ error: new Error('busy'), tries: 2 }, 'failed to detach');
    logger.error({}, 'gave up');
  });
  assert.equal(lines, ['kontiki: warning: failed to detach: busy (part=cni tries=2)\n', 'kontiki: gave up\n']);
});

test('below warnings, only a removal of data is reported', () => {
  const lines = linesOf((logger) => {
    logger.debug({}, 'checked');
    logger.info({}, 'started');
    destroy('/data', { reason: { type: 'command', command: 'kontiki reset' }, logger }, () => {});
  });
  assert.equal(lines, ['removing data from /data\n']);
});

test('only long-running processes create a JSON logger', () => {
  const creators = globSync('src/**/*.ts').filter((file) => readFileSync(file, 'utf8').includes("createLogger('"));
  assert.equal(creators.sort(), [
    'src/agent/main.ts',
    // `kontiki up`
    'src/cli/nodes/node-commands.ts',
    'src/daemon/linux/controller-thread.ts',
    'src/daemon/linux/daemon.ts',
    'src/daemon/witness/linux/enter.ts',
    'src/daemon/witness/linux/main.ts',
    'src/local-cluster/forwarder.ts',
    'src/network/dns/main.ts',
    'src/peer/linux/peer-thread.ts',
    'src/peer/linux/thread-runner.ts',
  ]);
});

test.run();
