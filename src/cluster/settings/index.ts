/** ClusterSettings, merged with the configuration file of each node. */
export { ensureSettings } from './leader.ts';
export { settingsPart, workerSettingsPart } from './part.ts';
export { workerReport } from './plan.ts';
