import org.redisson.Redisson;
import org.redisson.api.RLock;
import org.redisson.api.RedissonClient;
import org.redisson.api.redisnode.RedisNodes;
import org.redisson.config.Config;

/** The client of Redisson for main.ts. Its write is a lock, whose hold count shows a command that ran twice. */
public class Client {
  public static void main(String[] ports) throws InterruptedException {
    Config config = new Config();
    var servers = config.useSentinelServers().setMasterName("mymaster");
    for (String port : ports) servers.addSentinelAddress("redis://127.0.0.1:" + port);
    RedissonClient client = Redisson.create(config);
    for (int round = 0; ; round++) {
      try {
        RLock lock = client.getLock("redisson-" + round);
        lock.lock();
        int holdCount = lock.getHoldCount();
        lock.unlock();
        if (holdCount != 1) System.out.println("error the hold count is " + holdCount);
        System.out.println(client.getRedisNodes(RedisNodes.SENTINEL_MASTER_SLAVE).getMaster().getAddr().getPort());
      } catch (RuntimeException error) {
        System.out.println("error " + error.toString().replace('\n', ' '));
      }
      Thread.sleep(50);
    }
  }
}
