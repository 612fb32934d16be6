/**
 * `npm run bench -- mirrored-pgbench [--before CHECKOUT]`: pgbench with 8 clients on a replicated volume, on a local one, and on a local
 * one with PostgreSQL's synchronous standby on another. PostgreSQL has its default settings, and uses Unix sockets only.
 */

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { clients, createDatabase, postgres, start } from './mirrored/postgres.ts';
import { compare, type Figures, parseOptions, startCpuMeter } from './mirrored/rounds.ts';
import { run, type Volume, Volumes } from './mirrored/volumes.ts';

const warmUpSeconds = 3;
const { rounds, seconds, before } = parseOptions(10);

/** From then on, no commit returns before the standby has flushed it. */
async function addStandby(primary: Volume, standby: Volume, servers: AsyncDisposableStack): Promise<void> {
  const target = `--pgdata=${join(standby.mountPoint, 'db')}`;
  await postgres(primary, 'pg_basebackup', target, '--write-recovery-conf', '--checkpoint=fast', '--no-sync');
  await start(standby, servers);
  await postgres(primary, 'psql', '-c', "alter system set synchronous_standby_names = '*'", '-c', 'select pg_reload_conf()');
}

async function measure(volume: Volume, duration: number): Promise<Figures> {
  const flushesBefore = await flushesOf(volume);
  const usedCpu = startCpuMeter(volume.pids);
  const report = await postgres(volume, 'pgbench', `--client=${clients}`, `--time=${duration}`, '--no-vacuum');
  const { writer, follower, kernel } = usedCpu();
  const flushes = (await flushesOf(volume)) - flushesBefore;
  // Its dirty pages must not be written during the next contender's turn.
  await run('sync', ['--file-system', volume.mountPoint]);

  const transactions = Number(/actually processed: (\d+)/.exec(report)![1]);
  return {
    'transactions per second': Number(/tps = ([\d.]+)/.exec(report)![1]),
    'flushes per 100': (100 * flushes) / transactions,
    'writer, µs each': writer / transactions,
    follower: follower / transactions,
    'kernel threads': kernel / transactions,
  };
}

/** The fields are described in the kernel's Documentation/block/stat.rst. */
async function flushesOf({ mountPoint }: Volume): Promise<number> {
  const device = (await run('mountpoint', ['--fs-devno', mountPoint])).stdout.trim();
  return Number(readFileSync(`/sys/dev/block/${device}/stat`, 'utf8').trim().split(/\s+/)[15]);
}

await using volumes = new Volumes();
await using servers = new AsyncDisposableStack();
const primary = await volumes.local('with-standby');
const contenders = [...(await volumes.contenders(before)), primary];

for (const volume of contenders) await createDatabase(volume, servers);
await addStandby(primary, await volumes.local('standby'), servers);
for (const volume of contenders) await measure(volume, warmUpSeconds);
await compare(`pgbench, ${clients} clients`, contenders, rounds, (volume) => measure(volume, seconds));
