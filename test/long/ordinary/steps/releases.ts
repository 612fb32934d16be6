/** What the teams do: deploy, update, scale, and roll back. */
import * as assert from 'uvu/assert';
import { applications, shop, storefront } from '../applications.ts';
import { eventually } from '../commands.ts';
import type { Step } from '../month.ts';

export const firstDeployment: Step = {
  interrupts: [],
  run: async (month) => {
    await Promise.all(applications.map((application) => month.deploy(application, '1')));

    for (const client of month.clients) {
      const { name, setUp } = client.application;
      await eventually(`the address of ${name}`, () => client.resolve(month.cluster.admin));
      if (setUp) await eventually(`the set-up of ${name}`, () => setUp(client.send).then(() => true));
    }

    await month.served();
    for (const client of month.clients) void client.keepUsing();
  },
};

export const rollout: Step = {
  // One replica on a volume.
  interrupts: ['notes'],
  run: async (month) => {
    await Promise.all(applications.map((application) => month.deploy(application, '2')));

    await eventually('the new storefront', async () => (await month.clientOf(storefront).send('/')) === '2');
    await eventually('the new shop', async () => (await month.clientOf(shop).send('/version')) === '2');
  },
};

export const badVersion: Step = {
  interrupts: [],
  run: async (month) => {
    const owner = month.cluster.ownerOf('shop');
    const servedVersion = () => month.clientOf(shop).send('/version');
    const before = await servedVersion();

    await owner.run('helm upgrade shop "$FILES/charts/shop" --set version=bad');
    await eventually('the new version crashes', async () => {
      const reasons = await owner.run("kubectl get pods -l app=shop-api -o 'jsonpath={..waiting.reason}'");
      return reasons.includes('CrashLoopBackOff');
    });
    await month.check({ broken: ['deployments/shop-api'], impaired: ['shop'] });

    await owner.run('helm rollback shop --wait');
    assert.is(await servedVersion(), before);
  },
};

export const busyDay: Step = {
  interrupts: [],
  run: async (month) => {
    const path = '/apis/apps/v1/namespaces/shop/deployments/shop-api';

    await eventually('the autoscaler adds a pod', async () => {
      for (let login = 0; login < 10; login++) await month.clientOf(shop).send('/login');
      const { status } = await month.cluster.admin.get<{ status: { readyReplicas: number } }>(path);
      return status.readyReplicas === 3;
    });
  },
};
