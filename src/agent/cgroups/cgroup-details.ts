/**
 * Parses the cgroup statistics that only monitoring needs. Pure. (Kernel: cgroup-v1/memory.rst, cgroup-v1/blkio-controller.rst,
 * cgroup-v2.rst.)
 */
import { type CgroupTexts, field } from './cgroup-usage.ts';
import { sharesOf } from './cpu-weight.ts';

export interface DeviceIo {
  reads: number;
  readBytes: number;
  writes: number;
  writtenBytes: number;
}

/** Values that the kernel does not report are 0 or unset. */
export interface CgroupDetails {
  /** The path below the root of the hierarchies. */
  path: string;
  userNanos: number;
  systemNanos: number;
  cpuShares: number;
  /** The CPU quota and throttling counters. Unset: no limit. */
  quota?: { micros: number; periodMicros: number; periods: number; throttledPeriods: number; throttledNanos: number };
  cacheBytes: number;
  mappedBytes: number;
  peakBytes?: number;
  /** How often the memory limit was hit. */
  limitHits: number;
  memoryKills: number;
  /** Processes, excluding child cgroups; 0 for a whole pod. */
  processes: number;
  /** The limit on processes plus threads. Unset: no limit. */
  threadsMax?: number;
  /** Keyed by device: `MAJOR:MINOR`. */
  io: ReadonlyMap<string, DeviceIo>;
}

/** USER_HZ, the unit of CPU time in many files, is 100 on every Linux that Node.js supports. */
export const nanosPerTick = 10_000_000;

export function readDetails(version: 1 | 2, texts: CgroupTexts, path: string): CgroupDetails {
  const text = (file: string) => texts[file] ?? '';
  const counter = (file: string, key: string) => field(text(file), key) ?? 0;
  const old = version === 1;
  const [micros = Number.NaN, periodMicros = 0] = old
    ? [Number(text('cpu.cfs_quota_us')), Number(text('cpu.cfs_period_us'))]
    : text('cpu.max').split(' ').map(Number);
  const quota = {
    micros,
    periodMicros,
    periods: counter('cpu.stat', 'nr_periods'),
    throttledPeriods: counter('cpu.stat', 'nr_throttled'),
    throttledNanos: old ? counter('cpu.stat', 'throttled_time') : counter('cpu.stat', 'throttled_usec') * 1_000,
  };
  const peak = texts[old ? 'memory.max_usage_in_bytes' : 'memory.peak'];
  const threadsMax = Number.parseInt(text('pids.max'), 10);
  return {
    path,
    userNanos: old ? counter('cpuacct.stat', 'user') * nanosPerTick : counter('cpu.stat', 'user_usec') * 1_000,
    systemNanos: old ? counter('cpuacct.stat', 'system') * nanosPerTick : counter('cpu.stat', 'system_usec') * 1_000,
    cpuShares: old ? Number(text('cpu.shares')) : sharesOf(Number(text('cpu.weight'))),
    ...(micros > 0 ? { quota } : {}),
    cacheBytes: counter('memory.stat', old ? 'total_cache' : 'file'),
    mappedBytes: counter('memory.stat', old ? 'total_mapped_file' : 'file_mapped'),
    ...(peak === undefined ? {} : { peakBytes: Number(peak) }),
    limitHits: old ? Number(text('memory.failcnt')) : counter('memory.events', 'max'),
    memoryKills: counter(old ? 'memory.oom_control' : 'memory.events', 'oom_kill'),
    processes: text('cgroup.procs').split('\n').length - 1,
    ...(threadsMax > 0 ? { threadsMax } : {}),
    io: old
      ? ioOfV1(text('blkio.throttle.io_serviced_recursive'), text('blkio.throttle.io_service_bytes_recursive'))
      : ioOfV2(text('io.stat')),
  };
}

/** Lines like `8:0 Read 12`, and a total at the end. */
function ioOfV1(operations: string, bytes: string): Map<string, DeviceIo> {
  const found = new Map<string, DeviceIo>();
  const add = (text: string, keys: Record<string, keyof DeviceIo>) => {
    for (const line of text.split('\n')) {
      const [device = '', what = '', amount] = line.split(' ');
      const key = keys[what];
      if (!key || amount === undefined) continue;
      const io = found.get(device) ?? { reads: 0, readBytes: 0, writes: 0, writtenBytes: 0 };
      io[key] = Number(amount);
      found.set(device, io);
    }
  };
  add(operations, { Read: 'reads', Write: 'writes' });
  add(bytes, { Read: 'readBytes', Write: 'writtenBytes' });
  return found;
}

/** Lines like `8:0 rbytes=4096 wbytes=0 rios=1 wios=0 dbytes=0 dios=0`. */
function ioOfV2(text: string): Map<string, DeviceIo> {
  const lines = text.split('\n').map((line) => line.split(' '));
  return new Map(
    lines.flatMap(([device = '', ...pairs]): [string, DeviceIo][] => {
      const values = new Map(pairs.map((pair) => pair.split('=') as [string, string]));
      const counter = (key: string) => Number(values.get(key) ?? 0);
      // A device without I/O lists only its number.
      if (!values.has('rbytes')) return [];
      return [
        [
          device,
          { reads: counter('rios'), readBytes: counter('rbytes'), writes: counter('wios'), writtenBytes: counter('wbytes') },
        ],
      ];
    }),
  );
}
