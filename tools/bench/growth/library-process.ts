/** The other end of `inOwnProcess`. A call that fails ends the process, and with it the benchmark. */
import { driven } from './subject.js';

const [moduleUrl, size, directory] = process.argv.slice(2);
const { operations, round, churn } = driven(await (await import(moduleUrl!)).workload(Number(size), directory));

process.on('message', ([command, name]: [string, string]) => {
  if (command === 'round') void round(name).then((calls) => process.send!([calls]));
  if (command === 'churn') void churn().then(() => process.send!([]));
});
process.send!([operations]);
