# The verbs for releases. The Makefile includes this file.
.PHONY: dist rename test-dist test-dist-long

GO ?= go

dist: ## build archives, deb, rpm and the image into dist/; VERSION=1.2.3 sets the version, DISTFLAGS=-h lists options
	CGO_ENABLED=0 $(GO) -C tools/dist build -trimpath -buildvcs=false -o ../../bin/dist .
	bin/dist -go '$(GO)' -version '$(VERSION)' $(DISTFLAGS)

test-dist: dist ## test the packages and the image: needs Linux, root, ip, dpkg, rpm, skopeo and systemd-analyze
	$(GO) test -tags dist -count=1 -timeout $(HANG) $(TESTFLAGS) ./test/dist ./test/image

test-dist-long: dist ## run those tests, and those that compile everything again: a second build, the module, "make rename"
	$(GO) test -tags dist,long -count=1 -timeout $(HANG) $(TESTFLAGS) ./test/dist ./test/image

rename: ## change the Go module path: MODULE=example.org/team/tidemark
	$(GO) run tools/rename/main.go '$(MODULE)'
