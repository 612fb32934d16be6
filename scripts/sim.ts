/** `npm run sim`: the simulation of the whole cluster with `--cluster`, otherwise that of consensus. */
await import(process.argv.includes('--cluster') ? '../test/simulator/main.ts' : '../test/unit/simulation/main.ts');
