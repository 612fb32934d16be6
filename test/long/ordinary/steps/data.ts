/** Ordinary accidents with data: a full volume, a full disk, a deleted namespace. */
import { setTimeout as pause } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import type { Step } from '../month.ts';
import { keepingPods } from './pods.ts';

const inFiles = (script: string) => `kubectl exec --pod-running-timeout=1s deploy/files -- sh -c '${script}'`;
const noSpace = 'No space left on device';
/** The disk stays full for a minute, which is several rounds of eviction. */
const retries = 12;
const retryMs = 5_000;

export const fullVolume: Step = {
  interrupts: ['files'],
  run: (month) =>
    keepingPods(month, async () => {
      const owner = month.cluster.ownerOf('web');

      const { stderr } = await owner.try(inFiles('cat /dev/urandom >/var/www/html/film'));
      assert.match(stderr, noSpace);
      await month.check({ down: ['files'], broken: ['deployments/files'] });

      await owner.run(inFiles('rm /var/www/html/film'));
    }),
};

/** A volume outgrows its node's disk. Only its writer may notice, and its owner can delete the files. */
export const fullDisk: Step = {
  interrupts: ['files'],
  run: (month) =>
    keepingPods(month, async () => {
      const owner = month.cluster.ownerOf('web');
      const append = inFiles('while dd if=/dev/zero of=/media/film bs=1M count=64 oflag=append conv=notrunc,fsync; do :; done');

      const first = await owner.try(append);
      if (!first.stderr.includes(noSpace))
        month.report([{ type: 'outage', subject: 'files', text: `its writer did not get "${noSpace}"` }]);
      for (let attempt = 0; attempt < retries; attempt++) {
        await pause(retryMs);
        await owner.try(append);
      }

      const { code, stderr } = await owner.try(inFiles('rm /media/film'));
      if (code !== 0) month.report([{ type: 'outage', subject: 'files', text: `its files cannot be deleted: ${stderr.trim()}` }]);
    }),
};

export const deletedNamespace: Step = {
  interrupts: ['blog', 'files', 'notes'],
  run: async (month) => {
    await month.cluster.admin.run('kubectl delete namespace web');
    await month.cluster.admin.run('kontiki restore namespace/web --yes');
    await month.served();
  },
};
