package example;

import java.net.InetAddress;
import java.net.ServerSocket;
import tidemark.junit.TidemarkBroker;

/** Starts a broker in the way that the argument names, prints a line, and waits to be ended from outside. */
final class Owner {
    /** Returns a broker that never becomes ready, because its controller does not respond. */
    static TidemarkBroker.Builder waitingFor(ServerSocket controller) {
        return TidemarkBroker.builder().config("process.roles", "broker").config("node.id", 2)
            .config("controller.listener.names", "CONTROLLER")
            .config("controller.quorum.bootstrap.servers", "127.0.0.1:" + controller.getLocalPort());
    }

    public static void main(String[] args) throws Exception {
        if (args[0].equals("starting")) {
            var silent = new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
            new Thread(waitingFor(silent)::start).start();
            System.out.println(silent.accept());
        } else {
            System.out.println(TidemarkBroker.start().bootstrapServers());
        }
        if (!args[0].equals("forget")) {
            System.in.read();
        }
    }
}
