/** One pod of the shop. Prints its addresses. SIGTERM takes it out of its cluster, and SIGINT stops it with all others. */
const { startShop } = require('./shop.cjs');

startShop(JSON.parse(process.env.SHOP)).then(({ url, peer, stop }) => {
  process.once('SIGTERM', () => stop());
  process.once('SIGINT', () => stop(true));
  console.log(JSON.stringify({ url, peer }));
});
