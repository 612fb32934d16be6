/** How the daemon distinguishes its own stop from a host shutdown, and how it orders that shutdown. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { isHostShuttingDown, setStopOrder } from '../../../../src/host/linux/shutdown.ts';
import { test } from '../../../support/uvu.ts';

test('pods stop on host shutdown, and keep running when only the daemon stops or the cause is unknown', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'kontiki-systemctl-'));
  const systemctl = join(dir, 'systemctl');
  /** As with systemd, only a host without failed units is a success. */
  const isShutdownWhen = (state: string) => {
    writeFileSync(systemctl, `#!/bin/sh\necho ${state}\n[ ${state} = running ]\n`, { mode: 0o755 });
    return isHostShuttingDown(systemctl);
  };
  try {
    assert.is(await isHostShuttingDown(systemctl), false, 'there is no systemd');
    assert.is(await isShutdownWhen('running'), false);
    assert.is(await isShutdownWhen('degraded'), false);
    assert.is(await isShutdownWhen('stopping'), true);
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test('active services stop after the daemon, except those that start after it', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'kontiki-systemctl-'));
  const write = (name: string, text: string) => writeFileSync(join(dir, name), text, { mode: 0o755 });
  const read = (name: string) => readFileSync(join(dir, name), 'utf8').trim().split('\n');

  const active = ['kontiki', 'kontiki-stop-order-old', 'my\\x2dvpn', 'later'];
  write('list-units', active.map((name) => `${name}.service loaded active running\n`).join(''));
  write('list-dependencies', 'kontiki.service\n  later.service\n');
  write('systemctl', '#!/bin/sh\ncd "$(dirname "$0")"\nif [ $1 = stop ]; then echo "$3" >stopped; else cat $1; fi\n');
  write('systemd-run', '#!/bin/sh\nprintf "%s\\n" "$@" >"$0.arguments"\n');

  const { PATH } = process.env;
  process.env.PATH = `${dir}:${PATH}`;
  try {
    await setStopOrder(new AbortController().signal);
    const order = read('systemd-run.arguments').filter((word) => /=(Before|After)=/.test(word));
    assert.equal(order, ['--property=Before=kontiki.service', '--property=After=my\\\\x2dvpn.service']);
    assert.equal(read('stopped'), ['kontiki-stop-order-old.service']);
  } finally {
    process.env.PATH = PATH;
    rmSync(dir, { recursive: true });
  }
});

test.run();
