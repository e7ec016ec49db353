import org.apache.rocketmq.store.DefaultMessageStore;
import org.apache.rocketmq.store.ha.DefaultHAService;

/**
 * Turns replication off. The default service listens on every interface, and no setting binds it to
 * loopback.
 */
public class NoReplication extends DefaultHAService {
    @Override
    public void init(DefaultMessageStore store) {
        this.defaultMessageStore = store;
    }

    @Override
    public void start() {
    }
}
