/** `npm run sim`: the simulation of the whole cluster with `--cluster` or `--bad`, otherwise that of consensus. */
const isCluster = process.argv.some((word) => /^--(cluster|bad)\b/.test(word));
await import(isCluster ? '../test/simulator/main.ts' : '../test/unit/simulation/main.ts');
