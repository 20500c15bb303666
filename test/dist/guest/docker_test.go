//go:build dist && linux

package guest

import "testing"

const (
	composeFile  = "packaging/image/compose.yaml"
	compose      = "docker compose --file " + composeFile + " "
	composePorts = "localhost:9092,localhost:9192,localhost:9292"
)

// docker is a guest that runs the image.
type docker struct{ *machine }

func TestDocker(t *testing.T) {
	d := docker{boot(t, "dist/tidemark-image.tar", composeFile)}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(d.try(compose + "logs --tail 60"))
		}
	})
	step(t, "load", func(t *testing.T) {
		d.run(t, "systemctl enable --now docker\n"+example(t, "containers.md", "docker load"))
	})
	step(t, "Testcontainers", d.testcontainers)
	step(t, "single_node", d.singleNode)
	step(t, "cluster", d.cluster)
	step(t, "lost_container", d.lostContainer)
	step(t, "hard_reset", d.hardReset)
	step(t, "recreate", d.recreate)
	step(t, "Podman", d.podman)
}

// Ryuk, which removes forgotten containers, would have to be downloaded.
func (d docker) testcontainers(t *testing.T) {
	d.copy(t, "testdata/container.py", "container.py")
	out := d.run(t, "docker tag tidemark tidemark:8.0.0; TESTCONTAINERS_RYUK_DISABLED=true python3 container.py")
	equal(t, "consumed records", out, "b'zookeeper'\nb'kraft'")
}

func (d docker) singleNode(t *testing.T) {
	d.feed(t, "cat >compose.yaml", example(t, "containers.md", "services:"))
	d.run(t, "docker compose up --detach --wait")
	d.startLoad(t, local, "orders", singleNodeRate).finish(t)
	d.run(t, "docker compose down --volumes")
}

func (d docker) tool(t *testing.T, name, args string) string {
	t.Helper()
	return d.run(t, compose+"exec kafka1 "+name+" --bootstrap-server kafka1:19092 "+args)
}

func (d docker) awaitInSync(t *testing.T) {
	t.Helper()
	d.await(t, "test $(kcat -L -t orders -b "+composePorts+" | grep -c 'isrs: .,.,.') = 3")
}

func (d docker) cluster(t *testing.T) {
	contains(t, d.run(t, example(t, "containers.md", "docker compose up")), "LeaderId:")
	d.tool(t, "kafka-topics", "--create --topic orders --partitions 3 --config flush.messages=1")
	d.awaitInSync(t)
}

// The active controller is killed, and returns with an empty volume.
func (d docker) lostContainer(t *testing.T) {
	l := d.startLoad(t, composePorts, "orders", clusterRate)
	name := "kafka" + leaderID.FindStringSubmatch(d.tool(t, "kafka-metadata-quorum", "describe --status"))[1]
	d.run(t, "docker rm --force image-"+name+"-1; docker volume rm image_"+name)
	l.finish(t)
	d.run(t, compose+"up --detach --wait")
	d.awaitInSync(t)
	l.verify(t)
}

// All three nodes lose their page cache at once, and Docker starts them again at boot.
func (d docker) hardReset(t *testing.T) {
	d.run(t, "sync") // Docker's own files are not under test
	l := d.startLoad(t, composePorts, "orders", clusterRate)
	d.reset(t)
	d.awaitInSync(t)
	l.verify(t)
}

// Docker kills a container that takes too long to stop, which would show in its exit status. The test allows only its
// default of 10 seconds, because most Compose files set no grace period.
func (d docker) recreate(t *testing.T) {
	l := d.startLoad(t, composePorts, "orders", clusterRate)
	equal(t, "exit statuses", d.run(t, compose+"stop -t 10; docker wait image-kafka{1,2,3}-1"), "0\n0\n0")
	d.run(t, compose+"down; "+compose+"up --detach --wait")
	l.finish(t)
	equal(t, "exit statuses, one node after another",
		d.run(t, "for name in image-kafka{1,2,3}-1; do docker stop -t 10 $name >&2; docker wait $name; done"), "0\n0\n0")
}

func (d docker) podman(t *testing.T) {
	d.run(t, "podman load -i dist/tidemark-image.tar; podman run --detach --name kafka --network host tidemark")
	d.await(t, ready)
	d.startLoad(t, local, "orders", singleNodeRate).finish(t)
	equal(t, "exit status", d.run(t, "podman stop kafka >&2; podman wait kafka"), "0")
}
