/**
 * Tables of 32 partitions with three replicas, as release 0.6.0 planned them. Its next plan left each as it was.
 *
 * A node is `name/zone/rack`, in the order of joining, and a row is the names of its nodes, the primary first. `first` is
 * the initial table of all nodes. `grown` began with three nodes, and the others joined one by one.
 */
export const releasedTables = [
  {
    name: 'no labels',
    strategy: 'zone_aware',
    nodes: 'm// d// x// b// q//',
    first:
      'dmq bxq mxd qbd xbm mbq xdq dmb bxm qxd xqm dbm bqx qdb mxd mdq bxm xdb qdb qmx dqx dbm bmx mqd xqb xbm mdq bqd qxm dxb qxm bdq',
    grown:
      'qdb bmq xbq qdb qxm qdb bmq qxb dxq bmq bmq dxq bdq bmq qxb dbq mxq dbq mbq bmx xdb mdb xmb xmd mxd mdx xmd xdm mxd dmx xmd dxm',
  },
  {
    name: 'three zones',
    strategy: 'zone_aware',
    nodes: 'm/a/ d/b/ x/c/ b/a/ q/a/ f/b/',
    first:
      'dxm xfb fqx mdx bxf qxd qxf dxm bxf xdq mxf dbx fxb mxd qxd fxm bxf xqd mxd bfx dqx xfq dxb fmx mxd qfx fxb bxd xfm qdx mxf bxd',
    grown:
      'fqx qxf fxq qxf qxf bxf fxb bxf bxf fxb bxf bxf xbf fxb bxf xbf qxd dxq qdx dxq qxd xmd mdx mxd mxd dxm mxd xdm mxd dmx xmd dxm',
  },
  {
    name: 'racks without zones',
    strategy: 'zone_aware',
    nodes: 'm//1 d//2 x//3 b//1 q//2 f//3 z//1 a//2 k//3',
    first:
      'bdf mak zqx qzf adx kmb qkz dbf xam kxd fqa bmz xda fmb zkq dmb aqf kxz mfb adq xkz mbq daz fxk qfx kad bmz zqd fxm bka mfk axd',
    grown:
      'dzk kba afk kza kfz fak qzk zfa zqf zqf bfz fqz zqa bqf qbf fbq aqk qba qba abk bxk mdb bxm xmd mxd mdx xmd xdm mxd dmx xmd dxm',
  },
  {
    name: 'racks of unequal size',
    strategy: 'zone_aware',
    nodes: 'm//1 d//1 x//1 b//2 q//1 f//3',
    first:
      'dfm xbq fqm bdx bfd mxq qmx dfb xbf qdm mqf dbx fbx mdq qbd fxm fmd xqb mdx bfq dmq xbf bdf qmx mxd qbf fxd bmq xfm dqb mxq bfd',
    grown:
      'fdb bqf qxf qbf qmf fdb bqf qxf dqf bqf bmf fxq fdq bqf qbf fbq mxq dbq mbq bmx xdb dmb xmb xmd mxd mdx xmd xdm mxd dmx xmd dxm',
  },
  {
    name: 'one zone with racks',
    strategy: 'zone_aware',
    nodes: 'm/a/1 d/a/2 x/a/3 b/a/1 q/a/2 f/a/1',
    first:
      'dfm xbq fqm bdx bfd mxq qmx dfb xbf qdm mqf dbx fbx mdq qbd fxm fmd xqb mdx bfq dmq xbf bdf qmx mxd qbf fxd bmq xfm dqb mxq bfd',
    grown:
      'fdb bqf qxf qbf qmf fdb bqf qxf dqf bqf bmf fxq fdq bqf qbf fbq mxq dbq mbq bmx xdb dmb xmb xmd mxd mdx xmd xdm mxd dmx xmd dxm',
  },
  {
    name: 'two zones with racks',
    strategy: 'zone_aware',
    nodes: 'm/a/1 d/b/1 x/a/1 b/a/2 q/b/1 f/b/2 z/b/2',
    first:
      'dmx bqz fmx zbd qfb xzm mqf dbx bfd qxz zmq fdb xfm bdq mzx fxd zmq qbd mzf dbf xqz xdb fmz mqx zbd qbf fxm bzd mqx dxz qmf bfz',
    grown:
      'zqb zxf fmz bqz fbz fbz zmq bqf qbf zxf qmf qxf bqf qbf fbq xqz qbz dbq zbq dbf bdz mdz mdx xdm mdx dxm xdm xdm mxd dmx xdm dxm',
  },
  {
    name: 'two zones with racks',
    strategy: 'rack_aware',
    nodes: 'm/a/1 d/b/1 x/a/1 b/a/2 q/b/1 f/b/2 z/b/2',
    first:
      'dfm xbq qzm zdx bfd zxb mqf fdm bxz qfb mzq dxz fbx bmd xqz fdm zqm qxf mdb dbf xqz xdz bfq mfd zmq qbx fxd zbm dfm xzq mbq bfx',
    grown:
      'zmb zmq zxq fmq fmq fxq fxq qmf mqf qxf qmf qmf xqf qxf mqf xqf zmd bdz bmz dxz bdz bdz xbz dxz bdz mdb zdb xdb mdb dxb xdb dmb',
  },
  {
    name: 'two zones with racks',
    strategy: 'random',
    nodes: 'm/a/1 d/b/1 x/a/1 b/a/2 q/b/1 f/b/2 z/b/2',
    first:
      'dfm xbq fzq zmd bxf zxb qmd mdf bxz qfd mzq dbx fbx mqz qbd xfm zfm xqd bzm dbf qxz xdz fbq mfd zmx bqf dxb zmq fmx dzq mbx bfz',
    grown:
      'zdb fbz qfz qfz qfz fbz bqz zxf zqf zqf bfz fqz zdq bqf qbf fbq mxq dbq mbq bmx bxd dmb xmb xmd mxd mdx xmd xdm mxd dmx xmd dxm',
  },
  {
    name: 'labels on some nodes',
    strategy: 'zone_aware',
    nodes: 'm/a/1 d//1 x// b/a/ q//1 f/a/1',
    first:
      'dxq xbq fdq mdx bdx qfx qmd dfx bqx mqd qmd xbd fxq bxd dqm fxq xfd qbx mdq dbx mqd xfq bdx mqd fxq qbx fdx dmq xfd dqm bxq mxq',
    grown:
      'dqf fxq qdf fxq fdq xbq qdb bxq bdq xbq bdq bxq qdb qxb bdq xbq qdf qxf fdq xqf fdq mdx dmx mxd mxd dxm mxd xdm mxd dmx xmd dxm',
  },
] as const;

/** As above, from release 0.7.0 with its default strategy. `aged` has the history that the name says, and its next plan left it as it was. */
export const tablesOfRelease7 = [
  {
    name: 'growth without labels',
    nodes: 'm// d// x// b// q// f// z//',
    first:
      'dfm xbq fzq zmd bxf zxb qmd mdf bxz qfd mzq dbx fbx mqz qbd xfm zfm xqd bzm dbf qxz xdz fbq mfd zmx bqf dxb zmq fmx dzq mbx bfz',
    aged: 'zmf zdb fqz fbz qbz zqf fbz qfz zqf bqf qfz zqf bfz qbf fqz fmq bdq bxq mbq dxb xmb mdb dxb xmd mxd dxm xmd xdm mxd dmx xmd dxm',
  },
  {
    name: 'growth over three racks',
    nodes: 'm//1 d//1 x//2 b//2 q//3 f//1 z//3',
    first:
      'dxq bzm fqx zbm bfz xdq mzx qbd fbz qxf zmb dxq fbz mxq qdb xzf zmb xdq mxz dbq bfq xzd bfz mxq zxm qbf dxz fbq mxz dqb xqm bzf',
    aged: 'fbz xfz fxz fbz zbf fxz zbf zbf bmz fbz zbf zmb bmz xdz mbz bdz qbd bmq mbq qdx qxm mbq dxq qxd mxq dxq xdq xmq mxq dxq xdq dxq',
  },
  {
    name: 'growth over two zones with racks',
    nodes: 'm/a/1 d/b/1 x/a/1 b/a/2 q/b/1 f/b/2 z/b/2',
    first:
      'dmf xqb qzm zxd bfd zxb mqf fdm bzx qbf mzq dxz fbx bmd xqz fmd zqm qxf mdb dbf xqz xdz bfq mfd zmq qbx fxd zbm dfm xzq mbq bfx',
    aged: 'mbf qxz xqz fmq fmq fxq fxq qmf fmq qxf qmf mqf xqf qxf mqf xqf bdz bdz bmz dxz bdz zdb zxb zxd zdb dmz dbz xdb mdb dmb xdb dmb',
  },
  {
    name: 'a replacement in a new rack',
    nodes: 'd//1 x//1 b//2 q//2 f//2 z//3',
    first:
      'dzf zxb xqz qdz bzd fxz xzq dzf bzd fxz qzx zdb fzx bdz xqz zdf qzd xbz dzq bxz dfz zxb fzd qxz qzd xzb fzd zxf dzq bxz qzx bdz',
    aged: 'dfz zxf fqx zbx bdz qxz qxz zdb xfz qdz fqd dbz zfx dqz zqd fxz fdz xbz bdz xfz qdz bxz dbz qxz xfz qdz fdz bqx xfz dbz xqz bdz',
  },
] as const;
